import type { Address } from '@millrace/base'
import { BROKER_KEYS, isSecurityKey, listenerKey, parseList, withoutListener } from '@millrace/settings'
import type { BrokerListenerConfig, SecurityProtocol } from '@millrace/broker'
import {
  isAllInterfaces,
  isSamePort,
  parseHttpListener,
  parseListeners,
  type ParsedListener,
  parseProtocolMap,
} from './listeners.ts'
import type { Property } from './properties.ts'
import type { Report } from './security/listener-settings.ts'
import { type NodeSecurity, readSecurity, usesTls } from './security/node-security.ts'

/** A listener's bind address and advertised address. */
export interface BoundAddress {
  readonly bind: Address
  readonly advertised: Address
}

/** The listeners of a node. */
export interface ListenerConfig {
  /** The client listeners. */
  readonly own: readonly BrokerListenerConfig[]
  /** The inter-node listener, or null if there is none. */
  readonly peer: BoundAddress | null
  readonly security: NodeSecurity
  /** TLS and SASL settings that no listener uses. */
  readonly unused: readonly string[]
}

export interface ListenerInput {
  /** All settings of the node. In per-listener keys, the listener name is in lower case. */
  readonly settings: ReadonlyMap<string, Property>
  readonly hostname: string
  readonly report: Report
}

type Protocols = ReadonlyMap<string, SecurityProtocol>

/** The security protocols. A listener that is named after a protocol uses that protocol by default. */
const PROTOCOLS: readonly string[] = [
  'PLAINTEXT',
  'SSL',
  'SASL_PLAINTEXT',
  'SASL_SSL',
] satisfies readonly SecurityProtocol[]
const HTTP_LISTENERS = ['http.listener', 'schema.registry.listener', 'console.listener']
/** A config provider placeholder, which Kafka would substitute. */
const REFERENCE = /\$\{[^}]*:[^}]*\}/

/** Parses and validates a node's listener settings. */
export function readListeners(roles: { broker: boolean; controller: boolean }, input: ListenerInput): ListenerConfig {
  return new ListenerReader(input).read(roles)
}

class ListenerReader {
  private readonly settings: ReadonlyMap<string, Property>
  private readonly hostname: string
  private readonly report: Report

  constructor({ settings, hostname, report }: ListenerInput) {
    this.settings = settings
    this.hostname = hostname
    this.report = report
  }

  read(roles: { broker: boolean; controller: boolean }): ListenerConfig {
    const all = this.parse('listeners')
    const advertised = this.settings.has('advertised.listeners') ? this.parse('advertised.listeners') : []
    const controllerNames = parseList(this.text('controller.listener.names')).map((name) => name.toUpperCase())
    const peerName = this.settings.get('peer.listener.name')?.value.toUpperCase()
    // Include the controller listener names even if this node has no such listener, because it still connects to the
    // controllers.
    const names = [...new Set([...all.map(({ name }) => name), ...controllerNames])]
    const protocols = this.resolveProtocols(names, controllerNames)
    const clients = all.filter(({ name }) => !controllerNames.includes(name) && name !== peerName)
    if (roles.broker && clients.length === 0)
      this.report('listeners', 'listeners has no listener for clients: add one, e.g. listeners=PLAINTEXT://:9092')
    for (const { name } of advertised)
      if (!all.some((listener) => listener.name === name))
        this.report(
          'advertised.listeners',
          `advertised.listeners has the listener ${name}, which is missing in listeners`,
        )
    const own = roles.broker ? clients.map((listener) => this.clientListener(listener, advertised, protocols)) : []
    const peer = this.peer(roles, { all, advertised, controllerNames, own })
    const name = peerName ?? controllerNames[0] ?? null
    return { own, peer, ...this.security(own, { name, bind: peer?.bind }, protocols) }
  }

  private text(key: string): string {
    return this.settings.get(key)?.value ?? BROKER_KEYS.get(key)?.default ?? ''
  }

  private parse(key: string): readonly ParsedListener[] {
    const { listeners, problems } = parseListeners(this.text(key))
    for (const message of problems) this.report(key, `${key}: ${message}`)
    return listeners
  }

  /**
   * Resolves each listener's security protocol. As in Kafka, controller listeners default to PLAINTEXT if there is no
   * protocol map and no listener is named after a secure protocol.
   */
  private resolveProtocols(names: readonly string[], controllerNames: readonly string[]): Protocols {
    const { map, problems } = parseProtocolMap(this.text('listener.security.protocol.map'))
    for (const message of problems) this.report('listener.security.protocol.map', message)
    const isMapped = this.settings.has('listener.security.protocol.map')
    const isPlain = !isMapped && names.every((name) => name === 'PLAINTEXT' || !PROTOCOLS.includes(name))
    return new Map(
      names.map((name) => {
        const protocol = isPlain && controllerNames.includes(name) ? 'PLAINTEXT' : (map.get(name) ?? name)
        if (PROTOCOLS.includes(protocol)) return [name, protocol as SecurityProtocol]
        const what = map.has(name) ? `the unknown security protocol ${protocol}` : 'no security protocol'
        this.report(
          'listeners',
          `listener ${name} has ${what}: add ${name}:SSL or ${name}:PLAINTEXT to listener.security.protocol.map`,
        )
        return [name, 'PLAINTEXT']
      }),
    )
  }

  private clientListener(
    { name, host: bound, port }: ParsedListener,
    advertised: readonly ParsedListener[],
    protocols: Protocols,
  ): BrokerListenerConfig {
    const other = advertised.find((listener) => listener.name === name)
    const host = other?.host ?? bound
    if (host !== '' && isAllInterfaces(host))
      this.report(
        'advertised.listeners',
        `listener ${name} would advertise ${host}, to which clients cannot connect: set a reachable host in advertised.listeners`,
      )
    return {
      name,
      bind: { host: bound === '' ? '0.0.0.0' : bound, port },
      advertised: { host: host === '' ? this.hostname : host, port: other?.port ?? port },
      securityProtocol: protocols.get(name) ?? 'PLAINTEXT',
    }
  }

  /**
   * Returns the inter-node listener, which is named by `peer.listener.name` and defaults to the controller listener.
   */
  private peer(roles: { controller: boolean }, found: FoundListeners): BoundAddress | null {
    const chosen = this.settings.get('peer.listener.name')
    const names = chosen === undefined ? found.controllerNames : [chosen.value.toUpperCase()]
    const named = found.all.find(({ name }) => names.includes(name))
    if (chosen !== undefined && named === undefined) {
      this.report('peer.listener.name', `peer.listener.name=${chosen.value}: there is no such listener in listeners`)
      return null
    }
    if (named === undefined && roles.controller) {
      this.report(
        'listeners',
        'listeners has none of the listeners in controller.listener.names: add one, e.g. CONTROLLER://:9093',
      )
      return null
    }
    if (named === undefined)
      return defaultPeerListener(found.own[0], [...found.own.map(({ bind }) => bind), ...this.services()])
    const other = found.advertised.find(({ name }) => name === named.name)
    const host = other?.host ?? named.host
    return {
      bind: { host: named.host === '' ? '0.0.0.0' : named.host, port: named.port },
      advertised: { host: isAllInterfaces(host) ? this.hostname : host, port: other?.port ?? named.port },
    }
  }

  /** Returns the addresses of the node's HTTP servers. */
  private services(): readonly Address[] {
    return HTTP_LISTENERS.flatMap((key) => parseHttpListener(this.text(key)) ?? [])
  }

  private security(
    own: readonly BrokerListenerConfig[],
    { name, bind = { host: '', port: 0 } }: { readonly name: string | null; readonly bind: Address | undefined },
    protocols: Protocols,
  ): Pick<ListenerConfig, 'security' | 'unused'> {
    const clients = own.map((listener) => ({ name: listener.name, protocol: listener.securityProtocol }))
    const peer = { name, protocol: protocols.get(name ?? '') ?? 'PLAINTEXT', bind }
    const used = new Set<string>()
    const interBroker = this.interBroker(clients, protocols)
    const input = { settings: this.settings, clients, peer, protocols, used, interBroker }
    const security = readSecurity(input, this.report)
    // Do not report `ssl.client.auth=required` as an unused setting if the inter-node listener uses TLS. That listener
    // always requires client certificates, so the setting is honored.
    if (usesTls(peer.protocol) && /^required$/i.test(this.text('ssl.client.auth').trim())) used.add('ssl.client.auth')
    const names = clients.map((listener) => listener.name.toLowerCase())
    const unused: string[] = []
    for (const [key, { value }] of this.settings) {
      const name = listenerKey(key)?.listener
      if (isSecurityKey(withoutListener(key)) ? !used.has(key) : name !== undefined && !names.includes(name))
        unused.push(key)
      else if (/^(ssl|sasl)\./.test(withoutListener(key)) && REFERENCE.test(value))
        this.report(key, `${key}: \${…} is not replaced in Millrace: set the value in an environment variable instead`)
    }
    return { security, unused }
  }

  /**
   * Returns the inter-broker protocol that Kafka would use. It comes from `inter.broker.listener.name`,
   * `security.inter.broker.protocol` or the first listener, in that order.
   */
  private interBroker(
    [first]: readonly { readonly name: string; readonly protocol: SecurityProtocol }[],
    protocols: Protocols,
  ): { protocol: string; source: string } {
    const name = this.text('inter.broker.listener.name').trim().toUpperCase()
    const isSet = this.settings.has('security.inter.broker.protocol')
    const protocol = this.text('security.inter.broker.protocol').trim().toUpperCase()
    if (name !== '')
      return { protocol: protocols.get(name) ?? 'PLAINTEXT', source: `inter.broker.listener.name=${name}` }
    if (isSet) return { protocol, source: 'security.inter.broker.protocol' }
    return { protocol: first?.protocol ?? 'PLAINTEXT', source: `listener ${first?.name}` }
  }
}

interface FoundListeners {
  readonly all: readonly ParsedListener[]
  readonly advertised: readonly ParsedListener[]
  readonly controllerNames: readonly string[]
  readonly own: readonly BrokerListenerConfig[]
}

/**
 * Returns the default inter-node listener, at the first listener's port plus 10,000, or the next port that the node
 * does not use itself. Broker-only nodes need it, because their Kafka configuration has no controller listener.
 */
function defaultPeerListener(first: BrokerListenerConfig | undefined, used: readonly Address[]): BoundAddress | null {
  if (first === undefined) return null
  let port = (first.bind.port + 10_000) % 65_536
  while (used.some((address) => isSamePort(address, { host: first.bind.host, port }))) port++
  return { bind: { host: first.bind.host, port }, advertised: { host: first.advertised.host, port } }
}
