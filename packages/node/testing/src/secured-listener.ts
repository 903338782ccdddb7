import { propertyText } from '@millrace/base'
import { type CertificateAuthority, createCa } from '@millrace/certificates'
import type { ClientOptions } from '@millrace/client'
import { randomBytes } from 'node:crypto'

/** The security settings of the listeners of a test cluster, and those that clients need. */
export interface ListenerAccess {
  /** The CA certificate that clients trust. */
  readonly authority: string
  /** Settings of every node. */
  readonly properties: Readonly<Record<string, string>>
  /** The options of the cluster's own clients. */
  readonly client: Pick<ClientOptions, 'tls' | 'sasl'>
}

/** The user that the cluster's own clients authenticate as. */
const OWN_USER = 'test-cluster'
const MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const AUTHORIZER = 'authorizer.class.name'

/** One for all clusters of the process, because a new key takes long. */
let shared: { readonly authority: CertificateAuthority; readonly keystore: Readonly<Record<string, string>> } | null =
  null

/** Enables SASL/PLAIN authentication for the users. `properties` are those that the test gives. */
export function securedListener(
  users: Readonly<Record<string, string>>,
  properties: Readonly<Record<string, string>>,
): ListenerAccess {
  const { authority, keystore } = (shared ??= createKeys())
  const password = randomBytes(16).toString('hex')
  const passwords = Object.entries({ ...users, [OWN_USER]: password }).map(
    ([name, secret]) => `user_${name}="${secret.replaceAll(/["\\]/g, String.raw`\$&`)}"`,
  )
  // The cluster's own methods must keep working when ACLs are enabled.
  const superUsers = [properties['super.users'] ?? '', `User:${OWN_USER}`].filter((one) => one !== '').join(';')
  return {
    authority: authority.certificate,
    client: { tls: { ca: authority.certificate }, sasl: { mechanism: 'PLAIN', username: OWN_USER, password } },
    properties: escaped({
      ...keystore,
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'listener.name.clients.plain.sasl.jaas.config': `${MODULE} required ${passwords.join(' ')};`,
      ...(properties[AUTHORIZER] === undefined ? {} : { 'super.users': superUsers }),
    }),
  }
}

/** As values are written in a properties file. */
function escaped(properties: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, propertyText(value)]))
}

function createKeys(): NonNullable<typeof shared> {
  const authority = createCa({ name: 'Test cluster' })
  const { certificate, key } = authority.issue({ name: 'node', hosts: ['localhost', '127.0.0.1', '::1'] })
  return {
    authority,
    keystore: { 'ssl.keystore.type': 'PEM', 'ssl.keystore.key': key, 'ssl.keystore.certificate.chain': certificate },
  }
}
