//! AES-256-GCM, from one of two libraries. The `dynamo` command uses `ring` (feature `ring`), which
//! needs a C compiler and is several times as fast on short datagrams. The web page and users of
//! the client library get `aes-gcm`, which is pure Rust.

pub(super) type Nonce = [u8; 12];
pub(super) type Tag = [u8; 16];

#[cfg(feature = "ring")]
pub(super) use assembly::Aead;
#[cfg(not(feature = "ring"))]
pub(super) use plain::Aead;

#[cfg(any(test, not(feature = "ring")))]
mod plain {
    use super::{Nonce, Tag};
    use aes_gcm::{AeadInOut as _, Aes256Gcm, KeyInit as _};

    pub(in super::super) struct Aead(Aes256Gcm);

    impl Aead {
        pub(in super::super) fn new(key: [u8; 32]) -> Aead {
            Aead(Aes256Gcm::new(&key.into()))
        }

        pub(in super::super) fn seal(&self, nonce: Nonce, content: &mut [u8]) -> Tag {
            let tag = self.0.encrypt_inout_detached(&nonce.into(), &[], content.into());
            tag.expect("the cipher takes gigabytes").into()
        }

        pub(in super::super) fn opens(&self, nonce: Nonce, content: &mut [u8], tag: Tag) -> bool {
            self.0.decrypt_inout_detached(&nonce.into(), &[], content.into(), &tag.into()).is_ok()
        }
    }
}

#[cfg(feature = "ring")]
mod assembly {
    use super::{Nonce, Tag};
    use ring::aead::{self, AES_256_GCM, Aad, LessSafeKey, UnboundKey};

    pub(in super::super) struct Aead(LessSafeKey);

    impl Aead {
        pub(in super::super) fn new(key: [u8; 32]) -> Aead {
            Aead(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).expect("a key of 32 bytes")))
        }

        pub(in super::super) fn seal(&self, nonce: Nonce, content: &mut [u8]) -> Tag {
            let nonce = aead::Nonce::assume_unique_for_key(nonce);
            let tag = self.0.seal_in_place_separate_tag(nonce, Aad::empty(), content);
            tag.expect("the cipher takes gigabytes").as_ref().try_into().expect("16 bytes")
        }

        pub(in super::super) fn opens(&self, nonce: Nonce, content: &mut [u8], tag: Tag) -> bool {
            let nonce = aead::Nonce::assume_unique_for_key(nonce);
            self.0.open_in_place_separate_tag(nonce, Aad::empty(), tag.into(), content, 0..).is_ok()
        }
    }
}

#[cfg(all(test, feature = "ring"))]
mod tests {
    use super::{Aead, plain};

    #[test]
    fn each_library_opens_what_the_other_has_sealed() {
        let (ours, theirs, nonce) = (Aead::new([7; 32]), plain::Aead::new([7; 32]), [9; 12]);
        for len in [0, 1, 16, 100, 1400] {
            let (mut one, mut other) = (vec![5; len], vec![5; len]);
            let tag = ours.seal(nonce, &mut one);
            assert_eq!((theirs.seal(nonce, &mut other), &other), (tag, &one));
            assert!(!ours.opens([8; 12], &mut one.clone(), tag));
            assert!(ours.opens(nonce, &mut other, tag) && theirs.opens(nonce, &mut one, tag));
            assert_eq!([one, other], [vec![5; len], vec![5; len]]);
        }
    }
}
