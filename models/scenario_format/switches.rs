//! The keys of `[faults]` that are `on` or `off`. A switch changes what a kind of fault does, and
//! has no budget of its own.

use super::{Fault, Faults};

/// A key of `[faults]` that is `on` or `off`, and the field of [`Faults`] that it sets.
#[derive(Clone, Copy, Debug)]
pub struct FaultSwitch {
    /// The key in a scenario file.
    pub key: &'static str,
    /// What a verdict prints for this switch, when it lists the faults that were checked.
    pub meaning: &'static str,
    field: Field,
    /// The field of `Faults` that records an explicit `off`. Only some switches have such a field.
    /// If the file does not mention one of these switches, a check also tries the scenario with the
    /// switch on. An explicit `off` forbids that extra search.
    exclusion: Option<Field>,
}

type Field = fn(&mut Faults) -> &mut bool;

impl FaultSwitch {
    /// Sets [`Faults::disk_check`].
    pub const DISK_CHECK: FaultSwitch = FaultSwitch {
        key: "disk-check",
        meaning: "a restarted node checks its disk",
        field: |faults| &mut faults.disk_check,
        exclusion: None,
    };
    /// Sets [`Faults::skewed_clocks`].
    pub const SKEWED_CLOCKS: FaultSwitch = FaultSwitch {
        key: "skewed-clocks",
        meaning: "the clocks that stamp versions disagree",
        field: |faults| &mut faults.skewed_clocks,
        exclusion: Some(|faults| &mut faults.excludes_skew),
    };
    /// Sets [`Faults::lasting`].
    pub const LASTING: FaultSwitch = FaultSwitch {
        key: "lasting",
        meaning: "faults last until the clients have finished",
        field: |faults| &mut faults.lasting,
        exclusion: None,
    };
    /// Sets [`Faults::late_puts`].
    pub const LATE_PUTS: FaultSwitch = FaultSwitch {
        key: "late-puts",
        meaning: "a put without an answer reaches its node at any later time",
        field: |faults| &mut faults.late_puts,
        exclusion: Some(|faults| &mut faults.excludes_late_puts),
    };
    /// All switches, in the order in which a file prints them.
    pub const ALL: &[FaultSwitch] =
        &[Self::DISK_CHECK, Self::SKEWED_CLOCKS, Self::LASTING, Self::LATE_PUTS];

    pub(crate) fn named(key: &str) -> Option<FaultSwitch> {
        FaultSwitch::ALL.iter().copied().find(|switch| switch.key == key)
    }

    /// Turns this switch on or off in `faults`.
    pub fn set(self, faults: &mut Faults, is_on: bool) {
        *(self.field)(faults) = is_on;
        if let Some(exclusion) = self.exclusion {
            *exclusion(faults) = !is_on;
        }
        // A late put is a put whose client got no answer. So allow one lost answer, or the switch
        // would have no effect.
        if self == FaultSwitch::LATE_PUTS && is_on && faults[Fault::LostAnswer] == 0 {
            faults.budgets[Fault::LostAnswer] = 1;
            faults.total = faults.total.map(|total| total + 1);
        }
    }
}

impl PartialEq for FaultSwitch {
    fn eq(&self, other: &FaultSwitch) -> bool {
        self.key == other.key
    }
}

impl Faults {
    /// Returns the switches whose behaviour the file excludes with an explicit `off`.
    pub fn exclusions(mut self) -> impl Iterator<Item = FaultSwitch> {
        let all = FaultSwitch::ALL.iter().copied();
        all.filter(move |switch| switch.exclusion.is_some_and(|field| *field(&mut self)))
    }

    /// Returns the switches that are on. It omits `disk-check` where `restored-disks = "unnoticed"`
    /// implies it.
    pub fn switches(mut self) -> impl Iterator<Item = FaultSwitch> {
        self.disk_check &= !self.restored_disks;
        FaultSwitch::ALL.iter().copied().filter(move |switch| *(switch.field)(&mut self))
    }
}
