/** The value of a setting, with its name for messages. */
export interface NamedValue {
  readonly key: string
  readonly value: string
}

/** A file with keys or certificates, or their text. */
export interface TlsStore {
  readonly type: 'PEM' | 'PKCS12' | 'JKS'
  /** The file. Null if the settings have the text itself, which is always PEM. */
  readonly location: NamedValue | null
  readonly certificates: NamedValue | null
  readonly key: NamedValue | null
  /** Of a PKCS12 file. */
  readonly password: NamedValue | null
  /** Of the private key. In a PKCS12 file it is the same as the file's. */
  readonly keyPassword: NamedValue | null
}

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3'

/** How a listener encrypts its connections, and whether clients must have a certificate. */
export interface TlsSettings {
  /** For messages. */
  readonly listener: string
  readonly keystore: TlsStore
  /** The certificate authorities of the other side. Null if its certificates are not checked. */
  readonly truststore: TlsStore | null
  /** `requested`: a client without a certificate is accepted, one with an invalid certificate is not. */
  readonly clientAuth: 'none' | 'requested' | 'required'
  readonly versions: readonly TlsVersion[]
  /** The names of IANA, as in Kafka; null for the defaults. */
  readonly cipherSuites: NamedValue | null
}

/** How nodes recognise each other. */
export interface NodeCertificates {
  /** Whether the subject of a valid certificate is that of a node. */
  isNode(subject: string): boolean
  /** Whether a certificate must be valid for the host to which a node connects. */
  readonly checkHost: boolean
}

/** What a listener shows to the other side. */
export interface ListenerCertificate {
  readonly listener: string
  /** When the first one of the certificate and those of its issuers that are sent with it ends, in milliseconds since 1970. */
  readonly endMs: number
}
