//! Tests real nodes that run a user's variant of the protocol.

use dynamo::client::Client;
use dynamo::protocol::ids::NodeId;
use dynamo::protocol::message::AnyLayout;
use dynamo::variant::{Key, Protocol};
use dynamo::{NodeConfig, UdpServer};
use dynamo_fixtures::variants::Witnessed;
use dynamo_harness::{patient, refused, wait_until};
use dynamo_protocol::application::Store;
use dynamo_transport::codec::{Frame, encode};
use dynamo_udp::local::write_config;
use std::net::UdpSocket;
use std::path::Path;
use std::thread;

/// Returns the configurations of three nodes that run a variant.
fn configs(folder: &Path) -> Vec<NodeConfig> {
    let (configs, _) = patient(3).on_free_ports(folder).unwrap();
    let protocol = Protocol::from(Witnessed { forgets: false });
    configs.into_iter().map(|config| NodeConfig { protocol: protocol.clone(), ..config }).collect()
}

/// Runs the nodes of `configs` until `work` ends, and gives it a client of the first node.
fn serve(configs: &[NodeConfig], bootstrap: bool, work: impl FnOnce(&mut Client)) {
    let (mut stoppers, mut threads) = (Vec::new(), Vec::new());
    for config in configs {
        let (config, (sender, receiver)) = (config.clone(), std::sync::mpsc::channel());
        threads.push(thread::spawn(move || {
            let server = UdpServer::open(&config, bootstrap).unwrap();
            sender.send(server.stopper()).unwrap();
            server.run().unwrap();
        }));
        stoppers.push(receiver.recv().unwrap());
    }
    let mut client = Client::connect(&[configs[0].listen().unwrap()]).unwrap().server_driven();
    wait_until("the nodes serve", || client.store().get("ready").is_ok());
    work(&mut client);
    stoppers.iter().for_each(|stopper| stopper.stop());
    threads.into_iter().for_each(|thread| thread.join().unwrap());
}

#[test]
fn the_shipped_client_uses_a_variant_and_the_shipped_node_refuses_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    let configs = configs(folder.path());
    serve(&configs, true, |client| client.store().put("cart", "milk").unwrap());
    serve(&configs, false, |client| assert_eq!(client.store().get("cart").unwrap(), ["milk"]));
    let (code, error) = refused(&write_config(folder.path(), &configs[0]).unwrap(), &[]);
    assert_ne!(code, Some(0));
    assert!(error.contains("the protocol variant was witnessed"), "{error}");
}

#[test]
fn a_variant_takes_no_copy_from_an_unstamped_datagram() {
    let folder = tempfile::tempdir().unwrap();
    let mut configs = configs(folder.path());
    let third = UdpSocket::bind(configs.pop().unwrap().listen().unwrap()).unwrap();
    serve(&configs, true, |client| {
        let (key, object) = (Key::from("cart"), dynamo_fixtures::object(2, "intruder"));
        let (view, message) = (Default::default(), AnyLayout::Repair { key, object }.into());
        for datagram in encode(&Frame::Peer { from: NodeId(2), view, message }, 1).unwrap() {
            third.send_to(&datagram, configs[0].listen().unwrap()).unwrap();
        }
        assert_eq!(client.store().get("cart").unwrap(), [""; 0]);
    });
}

#[test]
fn a_variant_keeps_no_journal() {
    let folder = tempfile::tempdir().unwrap();
    let journal = Some(folder.path().join("journal"));
    let error = NodeConfig { journal, ..configs(folder.path()).remove(0) }.check().unwrap_err();
    assert!(error.to_string().contains("remove `journal`"), "{error}");
}
