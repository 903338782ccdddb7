import { type Address, exposesSecrets, isLoopback, type NodeCertificates, type TlsSettings } from '@millrace/base'
import {
  isConnectionLimit,
  isSecurityKey,
  type ListenerKey,
  listenerKey,
  nearestBrokerKey,
  type Properties,
} from '@millrace/settings'
import type { SecurityProtocol } from '@millrace/broker'
import type { SaslSettings } from '@millrace/kafka-api'
import { parsePrincipalMapping, type PrincipalMapping } from '@millrace/security'
import type { Property } from '../properties.ts'
import { ListenerSettings, type Report } from './listener-settings.ts'
import { readSasl } from './sasl-settings.ts'
import { readTls } from './tls-settings.ts'

/** The security settings of a listener. Every field that its protocol needs is non-null. */
export interface ListenerProtection {
  readonly protocol: SecurityProtocol
  readonly tls: TlsSettings | null
  readonly login: SaslSettings | null
  /** Maps client certificates to principal names. */
  readonly certificates: PrincipalMapping
}

/** How nodes connect to each other with TLS. */
export interface PeerProtection {
  readonly tls: TlsSettings
  readonly nodes: NodeCertificates
}

export interface NodeSecurity {
  /** The client listeners by name. */
  readonly listeners: ReadonlyMap<string, ListenerProtection>
  /** The inter-node TLS settings, or null if nodes connect in plaintext. */
  readonly peers: PeerProtection | null
}

/** The listener configuration from which a node's security settings are read. */
export interface SecurityInput {
  /** All settings. In per-listener keys, the listener name is in lower case. */
  readonly settings: ReadonlyMap<string, Property>
  readonly clients: readonly { readonly name: string; readonly protocol: SecurityProtocol }[]
  /** The inter-node listener. Its name is null if it is not configured. */
  readonly peer: { readonly name: string | null; readonly protocol: SecurityProtocol; readonly bind: Address }
  /** The protocols of all listeners that the file names. */
  readonly protocols: ReadonlyMap<string, SecurityProtocol>
  /** Collects the keys that at least one listener uses. */
  readonly used: Set<string>
  /** The configured inter-broker protocol, and where it comes from. */
  readonly interBroker: { readonly protocol: string; readonly source: string }
}

/**
 * Reads all TLS and authentication settings. Reports everything that would make the node less secure than its
 * configuration implies.
 */
export function readSecurity(input: SecurityInput, report: Report): NodeSecurity {
  const { settings, clients, used } = input
  const listeners = new Map(
    clients.map(({ name, protocol }) => [
      name,
      readListener(new ListenerSettings(name, settings, used), protocol, report),
    ]),
  )
  const peers = readPeers(input, report)
  // Do not check for unused settings on a controller-only node. It has no client listeners, but may share its
  // configuration file with brokers that do.
  if (clients.length > 0) checkUnused(input, report)
  checkOpenPeers(input, report)
  return { listeners, peers }
}

export function usesTls(protocol: SecurityProtocol): boolean {
  return protocol === 'SSL' || protocol === 'SASL_SSL'
}

function usesSasl(protocol: SecurityProtocol): boolean {
  return protocol === 'SASL_PLAINTEXT' || protocol === 'SASL_SSL'
}

function readListener(settings: ListenerSettings, protocol: SecurityProtocol, report: Report): ListenerProtection {
  if (protocol === 'SSL' && !settings.has('ssl.client.auth'))
    report(
      'ssl.client.auth',
      `ssl.client.auth is missing: on listener ${settings.name}, which uses SSL, clients can authenticate only with certificates. Write ssl.client.auth=required, or none to allow anonymous clients`,
    )
  return {
    protocol,
    tls: usesTls(protocol) ? readTls(settings, usesSasl(protocol) ? 'sasl' : 'clients', report) : null,
    login: usesSasl(protocol) ? readSasl(settings, report) : null,
    certificates: usesTls(protocol) ? readMapping(settings, report) : { principalName: () => null },
  }
}

function readMapping(settings: ListenerSettings, report: Report): PrincipalMapping {
  const mapping = parsePrincipalMapping(settings.text('ssl.principal.mapping.rules'))
  if (typeof mapping !== 'string') return mapping
  const { key } = settings.find('ssl.principal.mapping.rules') ?? { key: 'ssl.principal.mapping.rules' }
  report(key, `${key}: ${mapping}`)
  return { principalName: () => null }
}

function readPeers({ settings, peer, interBroker, used }: SecurityInput, report: Report): PeerProtection | null {
  if (usesSasl(peer.protocol)) {
    report(
      'listener.security.protocol.map',
      `listener ${peer.name} is for nodes, which authenticate with certificates, not with ${peer.protocol}: write ${peer.name}:SSL in listener.security.protocol.map`,
    )
    return null
  }
  if (peer.protocol === 'PLAINTEXT') {
    if (interBroker.protocol !== 'PLAINTEXT' && !isLoopback(peer.bind.host))
      reportOpenPeers(peer.name, interBroker, report)
    return null
  }
  const listener = new ListenerSettings(peer.name ?? '', settings, used)
  const tls = readTls(listener, 'nodes', report)
  const nodes = readNodes(listener, report)
  return tls === null || nodes === null ? null : { tls, nodes }
}

function reportOpenPeers(
  name: string | null,
  { protocol, source }: SecurityInput['interBroker'],
  report: Report,
): void {
  const reason = `brokers copy records and metadata over it, and ${source} asks for ${protocol}`
  if (name === null)
    report(
      'controller.listener.names',
      `controller.listener.names is missing: it names the listener for nodes, which must use SSL, because ${reason}. Write controller.listener.names=CONTROLLER and CONTROLLER:SSL in listener.security.protocol.map`,
    )
  else
    report(
      'listener.security.protocol.map',
      `listener ${name} is for nodes and uses PLAINTEXT, but ${reason}: write ${name}:SSL in listener.security.protocol.map`,
    )
}

/**
 * Reads `peer.principals`, the list of principals whose certificates are accepted as belonging to nodes of the cluster.
 */
function readNodes(settings: ListenerSettings, report: Report): NodeCertificates | null {
  const mapping = readMapping(settings, report)
  const found = settings.find('peer.principals')
  const names = (found?.value ?? '')
    .split(';')
    .map((name) => name.trim())
    .filter((name) => name !== '')
  const wrong = names.find((name) => !name.startsWith('User:'))
  if (wrong !== undefined) {
    report(
      'peer.principals',
      `peer.principals: "${wrong}" must begin with User:, and names are separated by semicolons`,
    )
    return null
  }
  if (names.length === 0) {
    report(
      'peer.principals',
      `peer.principals is missing: it lists the certificate principals of all nodes, so that no client can act as a node on listener ${settings.name}. Write e.g. peer.principals=User:CN=node-1,O=Example;User:CN=node-2,O=Example`,
    )
    return null
  }
  const principals = new Set(names.map((name) => name.slice('User:'.length)))
  return {
    isNode: (subject) => principals.has(mapping.principalName(subject) ?? ''),
    checkHost:
      !settings.has('ssl.endpoint.identification.algorithm') ||
      settings.find('ssl.endpoint.identification.algorithm') !== null,
  }
}

/**
 * Settings that require clients to authenticate, each with the protocols that it applies to. If one is set but no
 * listener uses such a protocol, the node is less secure than its configuration suggests.
 */
const RESTRICTIVE: readonly (readonly [
  key: string,
  restricts: RegExp,
  usedBy: (protocol: SecurityProtocol) => boolean,
  need: string,
])[] = [
  ['sasl.enabled.mechanisms', /./, usesSasl, 'SASL_SSL'],
  ['sasl.jaas.config', /./, usesSasl, 'SASL_SSL'],
  ['ssl.client.auth', /^required$/i, usesTls, 'SSL'],
]

function checkUnused({ settings, protocols }: SecurityInput, report: Report): void {
  const known = new Map([...protocols].map(([name, protocol]) => [name.toLowerCase(), protocol]))
  for (const [key, { value }] of settings) {
    const own = listenerKey(key)
    const plain = own?.key ?? key
    const users = own === null ? [...known.values()] : [known.get(own.listener)].flatMap((protocol) => protocol ?? [])
    const problem = own === null || users.length > 0 ? null : noListenerProblem(key, own, { settings, protocols })
    if (problem !== null) {
      report(key, problem)
      continue
    }
    for (const [restrictive, restricts, usedBy, need] of RESTRICTIVE)
      if (plain === restrictive && restricts.test(value.trim()) && !users.some((protocol) => usedBy(protocol)))
        report(
          key,
          `${key}: must be removed, or a listener must use ${need} in listener.security.protocol.map; otherwise it has no effect`,
        )
  }
}

/**
 * Checks a per-listener setting whose listener does not exist on this node. Returns an error message for:
 * - a security setting, unless all listeners are PLAINTEXT
 * - a connection limit with a likely typo: a listener with a similar name exists and lacks that limit
 *
 * Otherwise returns null, because the setting may be meant for other nodes that share the configuration file.
 */
function noListenerProblem(
  key: string,
  { listener, key: plain }: ListenerKey,
  { settings, protocols }: Pick<SecurityInput, 'settings' | 'protocols'>,
): string | null {
  const nearest = nearestBrokerKey(key, [...protocols.keys()])
  const isSecured = [...protocols.values()].some((protocol) => protocol !== 'PLAINTEXT')
  const isProblem = isConnectionLimit(plain)
    ? nearest !== null && !settings.has(nearest)
    : isSecured && (isSecurityKey(plain) || /^(ssl|sasl)\./.test(plain))
  if (!isProblem) return null
  return `${key}: there is no listener ${listener.toUpperCase()} in listeners${nearest === null ? '' : `: did you mean "${nearest}"?`}`
}

function checkOpenPeers({ settings, peer }: SecurityInput, report: Report): void {
  if (peer.protocol === 'PLAINTEXT' && (settings.get('peer.principals')?.value ?? '') !== '')
    report(
      'peer.principals',
      `peer.principals: must be removed, or the listener for nodes must use SSL in listener.security.protocol.map; otherwise any client could act as a node`,
    )
}

/** Returns the name and protection of the client listener whose security the HTTP endpoints inherit. */
export function firstSecuredListener({ listeners }: NodeSecurity): readonly [string, ListenerProtection] | undefined {
  return [...listeners].find(([, { protocol }]) => protocol !== 'PLAINTEXT')
}

export const HTTPS_FIX =
  'use SASL_SSL in the first secured listener. Behind a proxy that terminates HTTPS, set console.allow.http=true'

/** Whether the node's HTTP endpoints must take no password or token from this host, or on this address. */
export function refusesHttpLogin(security: NodeSecurity, properties: Properties, host: string): boolean {
  const [, listener] = firstSecuredListener(security) ?? []
  const isAllowed = /^true$/i.test(properties.get('console.allow.http')?.trim() ?? '')
  return listener !== undefined && !isAllowed && exposesSecrets({ hasTls: listener.tls !== null, host })
}
