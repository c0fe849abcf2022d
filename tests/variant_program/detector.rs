//! A failure detector with heartbeats, as a variant. Each node watches the next one on the ring of
//! ids, and suspects it after a round without a heartbeat.

use dynamo::variant::{AnyLayout, Input, NodeId, Out, Peer, Role, Variant, data};
use std::time::Duration;

pub(crate) struct Detector {
    /// A planted mistake: a put does not wait for a silent peer, as if that peer had stored it.
    pub(crate) skips_the_silent: bool,
}

data! {
    pub(crate) struct Beat;

    pub(crate) struct Round { watcher: NodeId }

    #[derive(Default)]
    pub(crate) struct Watched {
        /// The sender of the heartbeats, once one has arrived.
        peer: Option<Peer>,
        has_beaten: bool,
    }
}

const ROUND: Duration = Duration::from_millis(200);

impl Variant for Detector {
    const NAME: &str = "detector-1";
    type Msg = Beat;
    type State = Watched;
    type Timer = Round;

    fn role(_: &Beat) -> Role {
        Role::Background
    }

    fn on_start(&self, _: &mut Watched, out: &mut Out<Self>) {
        let (me, nodes) = (out.node().id().0, out.node().ring().members() as u64);
        out.set_timer(Round { watcher: NodeId((me + 1) % nodes) }, ROUND);
    }

    fn on_msg(&self, watched: &mut Watched, from: Peer, _: Beat, _: &mut Out<Self>) {
        *watched = Watched { peer: Some(from), has_beaten: true };
    }

    fn on_timeout(&self, watched: &mut Watched, round: Round, out: &mut Out<Self>) {
        if let Some(peer) = watched.peer
            && !watched.has_beaten
        {
            out.handle(Input::Suspect(peer.id));
            if self.skips_the_silent {
                for id in Vec::from_iter(out.node().pending()) {
                    out.deliver(peer, AnyLayout::Replicated { id });
                }
            }
        }
        watched.has_beaten = false;
        out.send(round.watcher, Beat);
        out.set_timer(round, ROUND);
    }
}
