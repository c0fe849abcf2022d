//! Stores states as paths from the initial state. The paths are sorted, and neighbours share long
//! prefixes. A state therefore needs about three bytes, and can be rebuilt from the previous state
//! in about two steps.

use super::SpillError;
use super::folder::Folder;
use super::segments::SegmentList;
use crate::{Marks, Space};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// A state, identified by the way to it from the initial state. Each entry is the index of the
/// action taken in one step.
pub(super) type Path = Vec<u16>;

pub(super) const MOST_ACTIONS: usize = 1 << 10;

/// A list of paths of equal length, with prefix compression. For each path it stores the length of
/// the prefix shared with the previous path, and then the remaining steps.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Chunk {
    words: Vec<u16>,
    #[serde(skip)]
    last: Path,
}

impl Chunk {
    pub(super) fn read(
        list: &SegmentList,
        folder: &Folder,
        round: usize,
    ) -> Result<Chunk, SpillError> {
        let mut buffer = Vec::new();
        // If this worker has no states in this round, the stored bytes are empty. Decoding then
        // fails, and the default (an empty chunk) is the right result.
        Ok(postcard::from_bytes(list.read(folder, round, &mut buffer)?).unwrap_or_default())
    }

    pub(super) fn push(&mut self, path: &[u16]) {
        let shared = self.last.iter().zip(path).take_while(|(a, b)| a == b).count();
        self.words.push(shared as u16);
        self.last.truncate(shared);
        for &step in &path[shared..] {
            self.words.push(step);
            self.last.push(step);
        }
    }

    pub(super) fn append(&mut self, other: Chunk) {
        self.words.extend(other.words);
        self.last.clear();
    }

    /// Calls `visit` for each path. The arguments are the path's index, the path, and the length of
    /// the prefix that it shares with the previous path.
    #[inline]
    pub(super) fn paths(
        &self,
        depth: usize,
        mut visit: impl FnMut(usize, &[u16], usize) -> ControlFlow<()>,
    ) {
        let (mut path, mut words, mut place) = (vec![0; depth], self.words.iter(), 0);
        while let Some(shared) = words.next().map(|&shared| usize::from(shared)) {
            path[shared..].iter_mut().zip(&mut words).for_each(|(step, word)| *step = *word);
            if visit(place, &path, shared).is_break() {
                return;
            }
            place += 1;
        }
    }

    /// Rebuilds each state, and calls `visit` with its index, its path and the state.
    #[inline]
    pub(super) fn states<S: Space>(
        &self,
        space: &S,
        depth: usize,
        mut visit: impl FnMut(usize, &[u16], &S::State) -> ControlFlow<()>,
    ) {
        if self.words.is_empty() {
            return;
        }
        let mut states = vec![space.initial(); depth + 1];
        let mut actions = vec![space.actions(&states[0]); depth];
        self.paths(depth, |place, path, shared| {
            for level in shared..depth {
                let (before, after) = states.split_at_mut(level + 1);
                let (before, after) = (&before[level], &mut after[0]);
                if level > shared {
                    actions[level] = space.actions(before);
                }
                let action = &actions[level][usize::from(path[level])];
                space.step_into(after, before, action, &mut Marks::default());
                space.judge(before, after);
            }
            visit(place, path, &states[depth])
        });
    }
}

/// Replays `path` from the initial state. Returns the actions taken and the final state.
pub(super) fn actions<S: Space>(space: &S, path: &[u16]) -> (Vec<S::Action>, S::State) {
    let mut state = space.initial();
    let step = |&index: &u16| {
        let action = space.actions(&state).swap_remove(index.into());
        state = space.step(&state, &action, &mut Marks::default());
        action
    };
    (path.iter().map(step).collect(), state)
}
