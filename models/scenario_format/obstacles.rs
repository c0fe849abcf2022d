//! Finds the features of a scenario that rule out a *shortcut* of the checker: the symmetry
//! reduction, or the plain actor model.

use super::{Faults, Scenario, cannot_fail};

/// Each field names the feature of a scenario that prevents one shortcut, for use in messages.
pub struct Obstacles {
    /// The feature that prevents the symmetry reduction between identical clients.
    pub to_symmetry: Option<&'static str>,
    /// The feature that prevents the use of Stateright's plain `ActorModel` of nodes and clients.
    pub to_plain_actors: Option<&'static str>,
}

impl Scenario {
    /// Returns the features of this scenario that rule out shortcuts of the checker.
    ///
    /// The patterns below list every field on purpose. A new field then causes a compile error, so
    /// its author must decide which shortcuts it rules out.
    pub fn obstacles(&self) -> Obstacles {
        let Scenario {
            // These fields change only the output.
            title: _,
            note: _,
            tier: _,
            questions: _,
            spelling: _,
            // These fields select the models and the goals of a check, and do not change what a
            // step does. A line of `[outcomes]` is checked in a separate model, which never uses
            // the symmetry reduction.
            search: _,
            f: _,
            reaches: _,
            expect: _,
            outcomes: _,
            sought: _,
            protocol: _,
            // This function ignores these fields. Each shortcut (the abstraction, the symmetry
            // reduction and the plain actor model) has its own conditions on them.
            schedule: _,
            batches: _,
            cart: _,
            writes_after_failed_get: _,
            cluster: _,
            placement: _,
            setup: _,
            clients: _,
            past: _,
            membership: _,
            expiry: _,
            waits,
            faults,
        } = self;
        let Faults {
            // This function also ignores the fields marked `_` here. Each shortcut, such as the
            // abstraction, has its own conditions on them.
            budgets: _,
            total: _,
            restored_disks: _,
            disk_check: _,
            skewed_clocks: _,
            excludes_skew: _,
            excludes_late_puts: _,
            has_effects_of_format_2: _,
            zone_cuts: _,
            lost_zone: _,
            lasting,
            late_puts,
            doubtful_puts_are_late,
            down,
        } = faults;
        let after = (!waits.is_empty()).then_some("`after`");
        let lasting = lasting.then_some("lasting faults");
        let late_puts = (*late_puts || *doubtful_puts_are_late).then_some("late puts");
        let down = (!down.is_none()).then_some("`down`");
        // A plain client actor sends exactly one request for each step of its script.
        let reads_first = self.puts().iter().any(|put| self.may_read_first(put.client, put.index));
        let reads_first = reads_first.then_some("a delete that reads first");
        let omits = (self.may_omit_a_write() && !cannot_fail(self)).then_some("an omitted write");
        Obstacles {
            to_symmetry: after.or(late_puts),
            to_plain_actors: after.or(lasting).or(down).or(late_puts).or(reads_first).or(omits),
        }
    }
}
