//! TLS 1.3, by rustls.

use crate::line::{Line, Stream};
use anyhow::{Context as _, Result};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

pub(crate) struct Tls(Arc<ServerConfig>);

impl Tls {
    pub(crate) fn read((chain, key): &(PathBuf, PathBuf)) -> Result<Tls> {
        let (chain_name, key_name) = (chain.display(), key.display());
        let chain = CertificateDer::pem_file_iter(chain).and_then(Iterator::collect);
        let chain =
            chain.with_context(|| format!("cannot read certificates in PEM from {chain_name}"))?;
        let key = PrivateKeyDer::from_pem_file(key);
        let key =
            key.with_context(|| format!("cannot read a private key in PEM from {key_name}"))?;
        #[allow(
            deprecated,
            reason = "no post-quantum key exchange; aws-lc has it, and is a large C build"
        )]
        let provider = rustls::crypto::ring::default_provider();
        let config = ServerConfig::builder_with_provider(provider.into());
        let config = config
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, key);
        let config =
            config.with_context(|| format!("{chain_name} has no certificate for {key_name}"))?;
        Ok(Tls(Arc::new(config)))
    }

    pub(crate) fn around(&self, line: Line) -> io::Result<Box<dyn Stream>> {
        let connection = ServerConnection::new(self.0.clone()).map_err(io::Error::other)?;
        Ok(Box::new(StreamOwned::new(connection, line)))
    }
}
