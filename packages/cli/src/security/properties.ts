import { propertyText } from '@millrace/base'
import type { KeyPair } from '@millrace/certificates'
import { EXTERNAL, type NodeLayout } from './node-layout.ts'

/** The initial super user. */
export interface Administrator {
  readonly name: string
  readonly password: string
}

export interface SecuredNode {
  readonly layout: NodeLayout
  readonly layouts: readonly NodeLayout[]
  readonly keys: KeyPair
  /** The CA certificate. */
  readonly ca: string
  readonly administrator: Administrator
}

export const PEERS = 'NODES'
const MECHANISM = 'SCRAM-SHA-512'

/** The name in the certificate of a node. */
export function nodeName(id: number): string {
  return `node-${id}`
}

/**
 * Returns a node's complete properties file. The private key is inline, so that the file can be copied to another
 * machine on its own.
 */
export function nodeProperties({ layout, layouts, keys, ca, administrator }: SecuredNode): string {
  const { id, clients, peers, http, data } = layout
  const bound = [...clients.map(({ listener, bind }) => `${listener}://${bind}`), `${PEERS}://${peers.bind}`]
  const advertised = [
    ...clients.map(({ listener, advertised: address }) => `${listener}://${address}`),
    `${PEERS}://${peers.advertised}`,
  ]
  const protocols = [...clients.map(({ listener }) => `${listener}:SASL_SSL`), `${PEERS}:SSL`]
  return lines([
    '# Written by millrace security init. It contains a private key and a password.',
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${layouts.map((node) => `${node.id}@${node.peers.advertised}`).join(',')}`,
    `listeners=${bound.join(',')}`,
    `advertised.listeners=${advertised.join(',')}`,
    `listener.security.protocol.map=${protocols.join(',')}`,
    `controller.listener.names=${PEERS}`,
    `inter.broker.listener.name=${clients[0]?.listener}`,
    `http.listener=${http}`,
    `log.dirs=${propertyText(data)}`,
    '',
    '# Clients authenticate with SCRAM. The administrator can do so before any other user exists.',
    `sasl.enabled.mechanisms=SCRAM-SHA-256,${MECHANISM}`,
    ...clients.map(
      ({ listener }) =>
        `listener.name.${listener.toLowerCase()}.${MECHANISM.toLowerCase()}.sasl.jaas.config=${propertyText(jaas(administrator))}`,
    ),
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    `super.users=User:${administrator.name}`,
    '',
    '# Nodes authenticate each other by the names in their certificates.',
    `peer.principals=${layouts.map((node) => `User:CN=${nodeName(node.id)}`).join(';')}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.certificates=${inline(ca)}`,
    'ssl.keystore.type=PEM',
    `ssl.keystore.certificate.chain=${inline(keys.certificate)}`,
    `ssl.keystore.key=${inline(keys.key)}`,
  ])
}

/**
 * Copies the certificates and private key from the new properties text (`fresh`) into the existing text (`present`).
 * All other settings are kept. Returns null if `present` stores its private key in a separate file.
 */
export function withNewCertificates(present: string, fresh: string): string | null {
  if (KEYSTORE.some((key) => findSetting(present, key) === '')) return null
  return KEYSTORE.reduce(
    (text, key) => text.replace(findSetting(text, key), () => findSetting(fresh, key)),
    withCa(present, fresh),
  )
}

const KEYSTORE = ['ssl.keystore.certificate.chain', 'ssl.keystore.key']

/**
 * Adds the CA from `fresh` to the truststore in `present`. The existing CAs stay trusted, because certificates that
 * they issued are still in use.
 */
export function withCa(present: string, fresh: string): string {
  const [old, next] = [present, fresh].map((text) => findSetting(text, 'ssl.truststore.certificates')) as [
    string,
    string,
  ]
  const added = next.slice(next.indexOf('=') + 1)
  const withoutBreaks = (text: string): string => text.replaceAll(/\\n|\\|\s/g, '')
  if (old === '' || withoutBreaks(old).includes(withoutBreaks(added))) return present
  return present.replace(old, () => `${old}\\n\\\n${added}`)
}

/** Returns the raw text of a setting, including continuation lines, or an empty string if it is absent. */
function findSetting(text: string, key: string): string {
  return settingPattern(key).exec(text)?.[0] ?? ''
}

function settingPattern(key: string): RegExp {
  return new RegExp(`^${key.replaceAll('.', '\\.')}[ \t]*=(.*\\\\\r?\n)*.*`, 'm')
}

/** Returns a client properties file that also works with Kafka's tools and Java clients. */
export function clientProperties(bootstrap: string, ca: string, user: Administrator): string {
  return lines([
    `# For --command-config of millrace and of Kafka's tools. Written by millrace security init.`,
    `bootstrap.servers=${bootstrap}`,
    'security.protocol=SASL_SSL',
    `sasl.mechanism=${MECHANISM}`,
    `sasl.jaas.config=${propertyText(jaas(user))}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.certificates=${inline(ca)}`,
  ])
}

/** Returns the bootstrap addresses for clients on this machine, which use each node's last non-external listener. */
export function bootstrapServers(layouts: readonly NodeLayout[]): string {
  return layouts.map(({ clients }) => clients.findLast(({ listener }) => listener !== EXTERNAL)?.advertised).join(',')
}

/** The addresses for clients in another network; empty if there are none. */
export function externalBootstrapServers(layouts: readonly NodeLayout[]): string {
  return layouts
    .flatMap(({ clients }) => clients.find(({ listener }) => listener === EXTERNAL)?.advertised ?? [])
    .join(',')
}

/** Returns the value of `sasl.jaas.config` for a SCRAM user. */
export function jaas(user: Administrator): string {
  const [name, password] = [user.name, user.password].map((text) => text.replaceAll(/["\\]/g, '\\$&'))
  return `org.apache.kafka.common.security.scram.ScramLoginModule required username="${name}" password="${password}";`
}

/**
 * Formats settings as a properties file. Non-ASCII characters are escaped, because Java reads these files as Latin-1.
 */
export function propertyLines(settings: Readonly<Record<string, string>>): string {
  const text = lines(Object.entries(settings).map(([key, value]) => `${key}=${propertyText(value)}`))
  return text.replaceAll(/[^\n -~]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Appends settings to the text of a properties file, and removes any earlier lines with the same keys. */
export function withSettings(text: string, settings: Readonly<Record<string, string>>): string {
  if (Object.keys(settings).length === 0) return text
  const rest = Object.keys(settings).reduce((kept, key) => kept.replace(settingPattern(key), ''), text)
  return `${rest.trimEnd()}\n\n${propertyLines(settings)}`
}

/** Formats a PEM as a multi-line value for a properties file. */
function inline(pem: string): string {
  return pem.trim().replaceAll('\n', '\\n\\\n')
}

function lines(all: readonly string[]): string {
  return `${all.join('\n')}\n`
}
