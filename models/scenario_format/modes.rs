//! Fault modes: the on/off switches of `[faults]`. A mode changes what an existing kind of fault
//! does, and uses the budget of that kind. New faults are added as modes, because a new variant of
//! [`Fault`](super::Fault) would break the released API.
//!
//! Two modes are stored in older public fields of [`Faults`]: `skewed-clocks` in `skewed_clocks`,
//! and `disk-check` in `unnoticed`. Only this file should rely on that second use of `unnoticed`.

use super::{Fault, Faults};
use dynamo_protocol::named;

named! {
    /// A key of `[faults]` that is `on` or `off`. The doc comment of each variant is also program
    /// output: a verdict prints it when it lists the faults that were checked.
    #[non_exhaustive]
    pub enum FaultMode: "fault mode" {
        /// a restarted node checks its disk
        DiskCheck = "disk-check",
        /// the clocks that stamp versions disagree
        SkewedClocks = "skewed-clocks",
        /// faults last until the clients have finished
        Lasting = "lasting",
        /// a put without an answer reaches its node at any later time
        LatePuts = "late-puts",
    }
}

impl FaultMode {
    /// Returns a short description of this mode, which a verdict prints among the faults that were
    /// checked.
    pub fn meaning(self) -> &'static str {
        FaultMode::NAMES[self as usize].1
    }
}

// `has` and `switch` assume that modes 0 and 1 are the two that `Faults` stores in public fields.
// So add a new mode at the end of the enum.
const _: () = assert!(FaultMode::DiskCheck as u8 == 0 && FaultMode::SkewedClocks as u8 == 1);

impl Faults {
    /// Whether `mode` is on.
    #[inline]
    pub fn has(&self, mode: FaultMode) -> bool {
        let released = u32::from(self.unnoticed) | u32::from(self.skewed_clocks) << 1;
        (released | self.zones.scope.modes) >> mode as u32 & 1 == 1
    }

    /// Turns `mode` on.
    pub fn turn_on(&mut self, mode: FaultMode) {
        self.switch(mode, true);
    }

    pub(crate) fn switch(&mut self, mode: FaultMode, is_on: bool) {
        // A late put is a put whose client got no answer. So allow one lost answer, or this mode
        // would have no effect.
        if mode == FaultMode::LatePuts && is_on && self[Fault::LostAnswer] == 0 {
            self.budgets[Fault::LostAnswer] = 1;
            self.total = self.total.map(|total| total + 1);
        }
        match [&mut self.unnoticed, &mut self.skewed_clocks].get_mut(mode as usize) {
            Some(released) => **released = is_on,
            None if is_on => self.zones.scope.modes |= 1 << mode as u32,
            None => self.zones.scope.modes &= !(1 << mode as u32),
        }
    }

    /// Returns the modes that are on. It omits `disk-check` if that mode is on only as a part of
    /// `restored-disks = "unnoticed"`.
    pub fn modes(self) -> impl Iterator<Item = FaultMode> {
        let is_implied = move |mode| mode == FaultMode::DiskCheck && self.restored_disks;
        FaultMode::ALL.iter().copied().filter(move |&mode| self.has(mode) && !is_implied(mode))
    }
}
