//! The switches of `[faults]`. [`Fault`](super::Fault) is released and cannot grow, so a new fault is a
//! mode: it changes what a fault of an existing kind does, and spends that kind's budget.
//!
//! Two modes are stored in released fields of [`Faults`]. Only this file knows that `unnoticed` also
//! stores `disk-check`.

use super::{Fault, Faults};
use dynamo_protocol::named;

named! {
    /// A key of `[faults]` that is `on` or `off`. The text of each variant is printed with the bounds.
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
    /// The clause that describes this mode in the bounds of a verdict.
    pub fn meaning(self) -> &'static str {
        FaultMode::NAMES[self as usize].1
    }
}

// `has` and `switch` find the released fields at these two places. Add a new mode at the end.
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
        // Without a lost answer, this mode would do nothing.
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

    /// The modes that are on, without one that `restored-disks` implies.
    pub fn modes(self) -> impl Iterator<Item = FaultMode> {
        let is_implied = move |mode| mode == FaultMode::DiskCheck && self.restored_disks;
        FaultMode::ALL.iter().copied().filter(move |&mode| self.has(mode) && !is_implied(mode))
    }
}
