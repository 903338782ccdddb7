/** The value of a setting, with its name for messages. */
export interface NamedValue {
  readonly key: string
  readonly value: string
}

/** A keystore or truststore, as a file or inline. */
export interface TlsStore {
  readonly type: 'PEM' | 'PKCS12' | 'JKS'
  /** The path of the file, or null if the settings contain the store inline, as PEM. */
  readonly location: NamedValue | null
  readonly certificates: NamedValue | null
  readonly key: NamedValue | null
  /** The password of a PKCS12 file. */
  readonly password: NamedValue | null
  /** The password of the private key. In a PKCS12 file, it equals the file's password. */
  readonly keyPassword: NamedValue | null
}

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3'

/** The TLS options of a listener, including client authentication. */
export interface TlsSettings {
  /** The listener's name, for use in messages. */
  readonly listener: string
  readonly keystore: TlsStore
  /** The trusted CAs. Null if peer certificates are not verified. */
  readonly truststore: TlsStore | null
  /**
   * Whether clients must present a certificate. With `requested`, a certificate is optional, but an invalid one is
   * rejected.
   */
  readonly clientAuth: 'none' | 'requested' | 'required'
  readonly versions: readonly TlsVersion[]
  /** The IANA names of the cipher suites, as in Kafka, or null for the defaults. */
  readonly cipherSuites: NamedValue | null
}

/** How nodes authenticate each other. */
export interface NodeCertificates {
  /** Whether a verified certificate with this subject belongs to a node. */
  isNode(subject: string): boolean
  /** Whether a certificate must be valid for the host to which a node connects. */
  readonly checkHost: boolean
}

/** The certificate that a listener presents. */
export interface ListenerCertificate {
  readonly listener: string
  /** The earliest expiry in the certificate chain, in milliseconds since the epoch. */
  readonly endMs: number
}
