import { propertyText } from '@millrace/base'
import { type CertificateAuthority, createCa } from '@millrace/certificates'

const MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'

/** The keys shared by all clusters in the process, because generating a key is slow. */
let shared: { readonly ca: CertificateAuthority; readonly keystore: Readonly<Record<string, string>> } | null = null

/** The certificate of the CA that clients trust. */
export function caCertificate(): string {
  return (shared ??= createKeys()).ca.certificate
}

/** The settings of a node whose client listener requires TLS and SASL. `passwords` are those of the PLAIN users. */
export function securedListener(passwords: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const users = Object.entries(passwords).map(([name, password]) => `user_${name}=${jaasText(password)}`)
  const properties = {
    ...(shared ??= createKeys()).keystore,
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
    'listener.name.clients.plain.sasl.jaas.config': `${MODULE} required ${users.join(' ')};`,
  }
  return Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, propertyText(value)]))
}

/** Quotes a value for `sasl.jaas.config`. */
export function jaasText(value: string): string {
  return `"${value.replaceAll(/["\\]/g, String.raw`\$&`)}"`
}

function createKeys(): NonNullable<typeof shared> {
  const ca = createCa({ name: 'Test cluster' })
  const { certificate, key } = ca.issue({ name: 'node', hosts: ['localhost', '127.0.0.1', '::1'] })
  return {
    ca,
    keystore: { 'ssl.keystore.type': 'PEM', 'ssl.keystore.key': key, 'ssl.keystore.certificate.chain': certificate },
  }
}
