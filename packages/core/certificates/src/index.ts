export { type CertificateAuthority, createCa, type KeyPair, loadCa, type Subject } from './authority.ts'
export { openSslCipher } from './ciphers.ts'
export { derCertificate, readStore, type StoreContent } from './stores.ts'
export { formatSubject } from './subject.ts'
