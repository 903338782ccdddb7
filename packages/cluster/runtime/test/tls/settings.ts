import type { NamedValue, TlsSettings, TlsStore } from '@millrace/base'

/** Builds a keystore or truststore configuration, with settings named `ssl.PREFIX.KEY`. */
export function store(
  prefix: 'keystore' | 'truststore',
  type: TlsStore['type'],
  location: string | null,
  more: Partial<Record<'certificates' | 'key' | 'password' | 'keyPassword', string>> = {},
): TlsStore {
  const named = (key: string, value: string | null | undefined): NamedValue | null =>
    value === null || value === undefined ? null : { key: `ssl.${key}`, value }
  return {
    type,
    location: named(`${prefix}.location`, location),
    certificates: named(
      prefix === 'keystore' ? 'keystore.certificate.chain' : 'truststore.certificates',
      more.certificates,
    ),
    key: named('keystore.key', more.key),
    password: named(`${prefix}.password`, more.password),
    keyPassword: named('key.password', more.keyPassword),
  }
}

export function tlsSettings(
  keystore: TlsStore,
  truststore: TlsStore | null = null,
  change: Partial<TlsSettings> = {},
): TlsSettings {
  return {
    listener: 'CLIENTS',
    keystore,
    truststore,
    clientAuth: truststore === null ? 'none' : 'required',
    versions: ['TLSv1.2', 'TLSv1.3'],
    cipherSuites: null,
    ...change,
  }
}
