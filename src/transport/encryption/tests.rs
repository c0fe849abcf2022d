use super::*;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

const NOW: Duration = Duration::ZERO;

fn at(node: u64) -> SocketAddr {
    ([127, 0, 0, 1], node as u16).into()
}

/// Builds test secrets from numbers. A number below 10 gives a member secret, any other a client
/// secret.
fn secrets(numbers: &[u8]) -> Secrets {
    let role = |number| if number < 10 { Role::Member } else { Role::Client };
    Secrets::new(numbers.iter().map(|&n| Secret::new(role(n), [n; 32])).collect()).unwrap()
}

/// Builds one end of an encrypted channel. Ids 0 to 2 are members. To simulate a restarted process,
/// pass a different value of `life`.
fn end(me: u64, life: u64, numbers: &[u8]) -> Encryption {
    let seed = blake3::hash(format!("{me} {life}").as_bytes()).into();
    let members = (me < 3).then(|| (0..3).map(|node| (at(node), Some(NodeId(node)))).collect());
    Encryption { members, ..Encryption::new(secrets(numbers), me, seed) }
}

fn send(from: &mut Encryption, to: u64, content: &[u8], now: Duration) {
    from.send(Datagram { to: at(to), leg: Leg::Acknowledgement, bytes: content.into() }, now);
}

fn sealed(from: &mut Encryption, to: u64) -> Vec<u8> {
    send(from, to, b"apples", NOW);
    from.next(NOW).unwrap().bytes
}

/// Sends one datagram from `a` to `b`, and delivers all traffic until both are silent. The result
/// has one entry for each time that `b` received the content: the role of `a`, as `b` sees it.
fn tell(a: &mut Encryption, b: &mut Encryption) -> Vec<Role> {
    tell_at(a, b, NOW)
}

fn tell_at(a: &mut Encryption, b: &mut Encryption, now: Duration) -> Vec<Role> {
    send(a, b.me, b"pears", now);
    let mut arrived = Vec::new();
    while let Some(datagram) = a.next(now) {
        if let Ok(Some((content, role))) = b.open(at(a.me), &datagram.bytes, now) {
            assert_eq!(content, b"pears");
            arrived.push(role);
        }
        while let Some(answer) = b.next(now) {
            assert!(answer.bytes.len() <= datagram.bytes.len());
            let _ = a.open(at(b.me), &answer.bytes, now);
        }
    }
    arrived
}

fn pair() -> (Encryption, Encryption) {
    let (mut a, mut b) = (end(0, 0, &[1, 11]), end(1, 0, &[1, 11]));
    assert_eq!(tell(&mut a, &mut b), [Role::Member]);
    (a, b)
}

#[test]
fn ends_talk_if_they_share_a_secret_that_fits_their_addresses() {
    for (me, mine, its, expected) in [
        (7, &[11][..], &[1, 11][..], Some(Role::Client)),
        (7, &[1, 11], &[1, 11], Some(Role::Member)),
        (7, &[12], &[1, 11], None),
        (0, &[11], &[1, 11], None),
        (0, &[1, 2], &[1], Some(Role::Member)),
        (0, &[1, 2], &[2], Some(Role::Member)),
        (0, &[1, 2], &[1, 2], Some(Role::Member)),
        (0, &[1], &[2], None),
    ] {
        let arrived = tell(&mut end(me, 0, mine), &mut end(1, 0, its));
        assert_eq!(arrived, expected.as_slice(), "{me} {mine:?} {its:?}");
    }
    assert_eq!(tell(&mut end(7, 0, &[11]), &mut end(8, 0, &[1, 11])), [], "a client as a node");
}

#[test]
fn a_changed_bit_or_length_is_refused_without_an_answer() {
    let (mut a, mut b) = pair();
    let (data, hello) = (sealed(&mut a, 1), sealed(&mut end(0, 1, &[1]), 1));
    assert!(!data.windows(6).any(|part| part == b"apples"));
    for good in [data, hello] {
        let flipped = (0..good.len() * 8).map(|bit| {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            bad
        });
        let cut = (0..good.len()).map(|length| good[..length].to_vec());
        for bad in flipped.chain(cut).chain([[&good[..], &[0]].concat()]) {
            assert!(b.open(at(0), &bad, NOW).is_err());
        }
        assert_eq!((b.next(NOW), b.channels.len()), (None, 1));
        assert!(b.open(at(0), &good, NOW).is_ok());
    }
}

#[test]
fn a_recorded_datagram_opens_nowhere_else() {
    let (mut a, mut b) = pair();
    let data = sealed(&mut a, 1);
    assert_eq!(b.open(at(9), &data, NOW), Err(Refused::OldChannel));
    assert_eq!(b.open(at(2), &data, NOW), Err(Refused::Forbidden));
    assert_eq!(a.open(at(1), &data, NOW), Err(Refused::Reflected));
    assert_eq!(end(2, 0, &[1]).open(at(0), &data, NOW), Err(Refused::OldChannel));
    assert_eq!(end(1, 1, &[1]).open(at(0), &data, NOW), Err(Refused::OldChannel));
    assert!(b.open(at(0), &data, NOW).is_ok());
    assert_eq!(b.open(at(0), &data, NOW), Err(Refused::Replayed));
}

#[test]
fn a_member_does_not_answer_in_place_of_another() {
    let (mut a, mut c) = (end(0, 0, &[1]), end(2, 0, &[1]));
    c.open(at(0), &sealed(&mut a, 1), NOW).unwrap();
    assert_eq!(a.open(at(1), &c.next(NOW).unwrap().bytes, NOW), Err(Refused::Forbidden));
}

#[test]
fn a_datagram_may_be_overtaken_by_a_window_of_others() {
    let (mut a, mut b) = pair();
    let all: Vec<Vec<u8>> = (0..WINDOW + 2).map(|_| sealed(&mut a, 1)).collect();
    assert!(all[1..].iter().rev().all(|data| b.open(at(0), data, NOW).is_ok()));
    assert!(all.iter().all(|data| b.open(at(0), data, NOW) == Err(Refused::Replayed)));
}

#[test]
fn a_restart_of_the_receiver_loses_no_single_datagram() {
    assert_eq!(tell(&mut pair().0, &mut end(1, 1, &[1])), [Role::Member]);
}

#[test]
fn a_client_outlives_the_secret_and_the_node_of_its_channel() {
    let (mut client, mut retired) = (end(7, 0, &[11, 12]), end(1, 1, &[2, 12]));
    assert_eq!(tell(&mut client, &mut end(1, 0, &[1, 11])), [Role::Client]);
    assert_eq!(tell(&mut client, &mut retired), []);
    assert_eq!(tell_at(&mut client, &mut retired, MAX_SILENCE), [Role::Client]);
    let mut successor = end(2, 0, &[2, 12]);
    successor.open(at(7), &sealed(&mut client, 1), NOW).unwrap_err();
    client.open(at(1), &successor.next(NOW).unwrap().bytes, NOW).unwrap();
    assert!(!client.has_channel(at(1)));
}

#[test]
fn a_node_answers_a_client_that_has_long_been_silent() {
    let (mut client, mut node) = (end(7, 0, &[11]), end(1, 0, &[1, 11]));
    assert_eq!(tell(&mut client, &mut node), [Role::Client]);
    for now in [NOW, MAX_SILENCE] {
        assert_eq!(tell_at(&mut node, &mut client, now), [Role::Client]);
    }
}

#[test]
fn keys_are_replaced_without_losing_a_datagram() {
    for (me, numbers) in [(0, &[1, 11][..]), (7, &[11])] {
        let mut ends = [end(me, 0, numbers), end(1, 0, &[1, 11])];
        let (mut arrived, mut network) = (0, VecDeque::new());
        let [asker, node] = &mut ends;
        tell(asker, node);
        // The node sends four times as many datagrams as its peer, and some are always in flight.
        for step in 0..5 * REKEY_AFTER + 100 {
            let one = usize::from(step % 5 != 0);
            if step < 5 * REKEY_AFTER {
                send(&mut ends[one], [1, me][one], b"plums", NOW);
            }
            for (from, end) in ends.iter_mut().enumerate() {
                network.extend(std::iter::from_fn(|| end.next(NOW)).map(|it| (step, from, it)));
            }
            while network.front().is_some_and(|(sent, ..)| sent + 10 < step) {
                let (_, from, datagram) = network.pop_front().unwrap();
                assert!(Envelope::parse(&datagram.bytes).unwrap().number < REKEY_AFTER + 100);
                let opened = ends[1 - from].open(at([me, 1][from]), &datagram.bytes, NOW);
                arrived += u64::from(opened.unwrap().is_some());
            }
        }
        assert_eq!(arrived, 5 * REKEY_AFTER);
        assert!(ends.iter().all(|end| end.channels.len() < 10));
    }
}

#[test]
fn a_client_adds_no_piece_to_the_frame_of_a_member() {
    use crate::codec::{self, Frame};
    use crate::endpoint::{Endpoint, QUEUE_BYTES};
    use dynamo_protocol::membership::{Command, Step};
    let step = Step::Address { node: NodeId(0), address: "x".repeat(1500) };
    let frame = Frame::Command { nonce: 1, command: Box::new(Command::Stage(step)) };
    let pieces = codec::encode(&frame, 1).unwrap();
    for (first_secret, frames) in [(1, 1), (11, 0)] {
        let mut node = Endpoint::new(0, QUEUE_BYTES);
        (node.trusted, node.encryption) =
            (Some(BTreeSet::new()), Some(Box::new(end(1, 0, &[1, 11]))));
        let mut whole = Vec::new();
        // Two processes use one address, one after the other.
        for (life, (piece, secret)) in (0..).zip(pieces.iter().zip([first_secret, 1])) {
            let mut sender = end(7, life, &[secret]);
            tell(&mut sender, node.encryption.as_mut().unwrap());
            send(&mut sender, 1, piece, NOW);
            whole.extend(node.receive(at(7), &sender.next(NOW).unwrap().bytes, NOW));
        }
        assert_eq!(whole.len(), frames);
    }
}

#[test]
fn a_forgotten_channel_never_opens_again() {
    let (mut a, mut b) = pair();
    let data = sealed(&mut a, 1);
    b.open(at(0), &data, NOW).unwrap();
    for client in 1..=MAX_CHANNELS {
        assert_eq!(b.channels.len(), client);
        tell(&mut end(10 + client as u64, 0, &[1]), &mut b);
    }
    assert_eq!((b.channels.len(), b.current.len()), (MAX_CHANNELS / 2 + 1, MAX_CHANNELS / 2 + 1));
    assert_eq!(b.open(at(0), &data, NOW), Err(Refused::OldChannel));
}

#[test]
fn little_waits_for_a_silent_end_and_not_for_long() {
    let mut a = end(0, 0, &[1]);
    (0..=MAX_WAITING).for_each(|_| send(&mut a, 1, b"x", NOW));
    assert_eq!(a.greetings[&at(1)].waiting.len(), MAX_WAITING);
    assert!(a.next(NOW).is_some() && a.next(NOW).is_none() && a.next(HELLO_EVERY).is_some());
    assert_eq!((a.next(MAX_WAIT), a.next_deadline()), (None, None));
}

/// Simulates a hostile network that records every datagram. It may replay any of them to any
/// receiver, with any source address.
#[test]
fn no_network_makes_a_datagram_open_twice_or_a_nonce_repeat() {
    for seed in 0..50 {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut below = |count: usize| random.next_u64() as usize % count;
        let mut ends = [0, 1, 2].map(|node| end(node, 0, &[1, 2]));
        let (mut network, mut nonces) = (Vec::<(usize, Datagram)>::new(), BTreeMap::new());
        let mut opened = BTreeSet::new();
        for step in 1..2000 {
            let (now, mut one) = (Duration::from_millis(step), below(3));
            match below(200) {
                0 => ends[one] = end(one as u64, step, &[1, 2]),
                choice if choice < 40 || network.is_empty() => {
                    let to = (one + 1 + below(2)) % 3;
                    send(&mut ends[one], to as u64, &[one as u8, to as u8, step as u8], now);
                }
                choice => {
                    let back = below(network.len().min(if choice < 60 { usize::MAX } else { 4 }));
                    let (from, Datagram { to, bytes, .. }) = &network[network.len() - 1 - back];
                    let from = if below(8) == 0 { below(3) } else { *from };
                    one = if below(8) == 0 { one } else { to.port().into() };
                    if let Ok(Some((content, _))) = ends[one].open(at(from as u64), bytes, now) {
                        assert_eq!(content[..2], [from as u8, one as u8], "seed {seed}");
                        assert!(opened.insert(bytes.clone()), "seed {seed}");
                    }
                }
            }
            while let Some(datagram) = ends[one].next(now) {
                let (head, rest) = datagram.bytes.split_at(48);
                assert_eq!(
                    nonces.entry(head.to_vec()).or_insert(rest.to_vec()),
                    rest,
                    "seed {seed}"
                );
                network.push((one, datagram));
            }
        }
        assert!(opened.len() > 20, "seed {seed}");
    }
}

#[test]
fn a_file_is_read_or_refused_without_being_quoted() {
    let line = |number| Secret::new(Role::Member, [number; 32]).line();
    let file = format!("# ours\r\n\n {}{}", line(0xab), line(2));
    assert_eq!(Secrets::parse(&file).unwrap().of(Role::Member).count(), 2);
    for (text, why) in [
        (String::new(), "no secret"),
        (file + &line(3), "more than 2"),
        (line(0xab) + &line(0xab).replace("member", "client"), "twice"),
        (line(0xab).replace("member ", ""), "line 1 is not"),
        (line(0xab).replace("ab\n", ""), "64 hexadecimal"),
    ] {
        let said = Secrets::parse(&text).unwrap_err().to_string();
        assert!(said.contains(why) && !said.contains("abab"), "{said}");
    }
}
