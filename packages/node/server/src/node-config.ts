import { type Address, canonicalAddress } from '@millrace/base'
import {
  BROKER_KEYS,
  brokerConfigConflicts,
  brokerConfigProblem,
  type ConfigKey,
  isConnectionLimit,
  isBrokerKey,
  isSecurityKey,
  listenerKey,
  parseList,
  unknownBrokerKey,
  withoutListener,
  CORDONED_LOG_DIRS,
  directoryPath,
  unknownCordons,
} from '@millrace/settings'
import type { BrokerListenerConfig } from '@millrace/broker'
import { readListeners } from './listener-config.ts'
import { isAllInterfaces, parseAddresses, parseHttpListener, parseVoters } from './listeners.ts'
import { type ConfigProblem, parseProperties, type Property } from './properties.ts'
import { HTTPS_FIX, type NodeSecurity, refusesHttpLogin } from './security/node-security.ts'

/** The validated configuration of a node. */
export interface NodeConfig {
  readonly nodeId: number
  readonly broker: boolean
  readonly controller: boolean
  /** The voters in `controller.quorum.voters`. A controller that is not listed joins an existing cluster. */
  readonly voters: readonly { readonly id: number; readonly address: Address }[]
  /**
   * The addresses in `controller.quorum.bootstrap.servers`, used to discover the controllers if no voters are
   * configured.
   */
  readonly bootstrapControllers: readonly Address[]
  /** The listener for other nodes: the address to bind, and the one that other nodes connect to. */
  readonly peer: { readonly bind: Address; readonly advertised: Address }
  /** Client listeners; empty on a node that is only a controller. */
  readonly listeners: readonly BrokerListenerConfig[]
  /** The HTTP endpoint: the address to bind, and the one that clients connect to. Null if there is none. */
  readonly http: { readonly bind: Address; readonly advertised: Address } | null
  /** The address of the schema registry of a broker. Null if there is none. */
  readonly registry: Address | null
  /** The address of the console of a broker. Null if there is none. */
  readonly console: Address | null
  /** How connections of clients and nodes are protected. */
  readonly security: NodeSecurity
  readonly logDirs: readonly string[]
  /** The directory of the metadata log: the first of `logDirs` unless `metadata.log.dir` is set. */
  readonly metadataDir: string
  readonly rack: string | null
  readonly flushMode: 'fsync' | 'pagecache'
  /** All keys that were set, with their text. */
  readonly properties: ReadonlyMap<string, string>
  /** The value of a key, or its default. Throws `RangeError` for an unknown key. */
  readonly number: (key: string) => number
}

export interface ReadConfig {
  /** The configuration, or null if there are problems. */
  readonly config: NodeConfig | null
  /** All problems, in the order of the file. */
  readonly problems: readonly ConfigProblem[]
  /** Kafka's keys that were set and have no effect in Millrace. */
  readonly withoutEffect: readonly string[]
  /** Warnings about valid settings that weaken the node's security, each with a suggested fix. */
  readonly warnings: readonly string[]
  /** The recognized settings that are explicitly configured, each with its effective value. */
  readonly settings: ReadonlyMap<string, Property>
}

/** Settings of plugins and of other products. */
const KEY_PREFIXES_WITHOUT_EFFECT = ['config.providers.', 'metric.reporters.', 'confluent.', 'zookeeper.']

/**
 * Parses and validates a server.properties, returning all problems with their line numbers. Kafka settings that have no
 * effect in Millrace are listed separately. `hostname` is advertised for listeners without a host.
 */
export function readNodeConfig(text: string, hostname: string): ReadConfig {
  return readSettings(parseProperties(text), hostname)
}

/**
 * Like {@link readNodeConfig}, for settings from several sources. If a key is set more than once, the last value wins.
 */
export function readSettings(settings: readonly Property[], hostname: string): ReadConfig {
  return new Reader(settings, hostname).read()
}

class Reader {
  private readonly problems: ConfigProblem[] = []
  private readonly withoutEffect: string[] = []
  private readonly warnings: string[] = []
  /** Whether `log.dirs` is set, in which case `log.dir` is ignored. */
  private hasLogDirs = false
  private readonly set = new Map<string, Property>()
  /** The per-listener settings, keyed by `listener.name.NAME.KEY` with NAME in lower case. */
  private readonly ofListeners = new Map<string, Property>()
  /** The node id can be set as node.id and, for older files, as broker.id. */
  private ownNodeId: Property | null = null
  private brokerId: Property | null = null
  private readonly entries: readonly Property[]
  private readonly hostname: string

  constructor(entries: readonly Property[], hostname: string) {
    this.entries = entries
    this.hostname = hostname
  }

  read(): ReadConfig {
    for (const entry of this.entries) this.take(entry)
    for (const { keys, message } of brokerConfigConflicts(this.properties())) this.missing(keys[0], message)
    const config = this.build()
    this.problems.sort((a, b) => a.line - b.line)
    return {
      config: this.problems.length === 0 ? config : null,
      problems: this.problems,
      withoutEffect: [...new Set(this.withoutEffect)].filter((key) => !this.limitsPageCache(key)),
      warnings: this.warnings,
      settings: this.set,
    }
  }

  private take(entry: Property): void {
    // `broker.id=-1` is Kafka's default, and means that no ID is set.
    if (entry.key === 'broker.id' && entry.value === '-1') return
    const key =
      entry.key === 'broker.id' ? 'node.id' : entry.key === 'log.dir' && !this.hasLogDirs ? 'log.dirs' : entry.key
    this.hasLogDirs ||= entry.key === 'log.dirs'
    const declared = BROKER_KEYS.get(key)
    const problem = brokerConfigProblem(entry.key, entry.value)
    if (problem !== null) this.problem(entry, problem)
    else if (!isKnownKey(entry.key)) this.problem(entry, this.unknownKey(entry.key))
    else if (declared?.effect !== 'yes' && !this.takeForListener(entry)) this.withoutEffect.push(entry.key)
    if (declared === undefined) return
    if (entry.key === 'broker.id') this.brokerId = entry
    if (entry.key === 'node.id') this.ownNodeId = entry
    // The last setting of a key wins, as in Java's properties.
    this.set.set(key, { ...entry, key })
  }

  /** Stores the entry and returns true if it is a supported per-listener setting. Returns false for any other entry. */
  private takeForListener(entry: Property): boolean {
    const parts = listenerKey(entry.key)
    if (parts === null) return false
    const plain = parts.key
    const normal = `${entry.key.slice(0, -plain.length).toLowerCase()}${plain}`
    if (BROKER_KEYS.get(plain)?.effect !== 'yes') return false
    const problem = brokerConfigProblem(plain, entry.value)
    if (problem !== null) this.problem(entry, problem)
    if (!isSecurityKey(plain) && !isConnectionLimit(plain)) return false
    this.ofListeners.set(normal, { ...entry, key: normal })
    return true
  }

  /**
   * Returns the error message for an unknown key, with a suggested correction. The listener names for the suggestion
   * come from the raw entries, because `listeners` may not have been parsed yet.
   */
  private unknownKey(key: string): string {
    const named = this.entries.filter((entry) => entry.key === 'listeners' || entry.key === 'controller.listener.names')
    return unknownBrokerKey(
      key,
      named.flatMap(({ value }) => parseList(value).map((item) => item.replace(/:\/\/.*/, ''))),
    )
  }

  /**
   * Whether the key sets the broker's flush interval and `flush.mode` is `pagecache`. In other modes, the interval has
   * no effect.
   */
  private limitsPageCache(key: string): boolean {
    return /^log\.flush\.(scheduler\.)?interval\.ms$/.test(key) && this.text('flush.mode') === 'pagecache'
  }

  private problem({ key, line, origin }: Property, message: string): void {
    this.problems.push({ line, key, message, ...(origin === undefined ? {} : { origin }) })
  }

  private missing(key: string, message: string): void {
    this.problem(this.set.get(key) ?? this.ofListeners.get(key) ?? { key, value: '', line: 0 }, message)
  }

  private text(key: string): string | null {
    return this.set.get(key)?.value ?? declaredKey(key).default
  }

  private list(key: string): readonly string[] {
    return parseList(this.text(key) ?? '')
  }

  private number = (key: string): number => Number(this.text(key))

  /** Returns the settings for the broker. The only per-listener settings that it needs are the connection limits. */
  private properties(): Map<string, string> {
    const limits = [...this.ofListeners].filter(([key]) => isConnectionLimit(withoutListener(key)))
    return new Map([...this.set, ...limits].map(([key, entry]) => [key, entry.value]))
  }

  private build(): NodeConfig | null {
    const nodeId = this.nodeId()
    const roles = this.roles()
    const { own, peer, security, unused } = readListeners(roles, {
      settings: new Map([...this.set, ...this.ofListeners]),
      hostname: this.hostname,
      report: (key, message) => this.missing(key, message),
    })
    this.withoutEffect.push(...unused)
    const controllers = this.controllers(
      roles.controller && peer !== null && nodeId !== null ? { id: nodeId, peer } : null,
    )
    const http = this.http((own[0] ?? peer)?.advertised.host)
    const logDirs = [...new Set(this.list('log.dirs').map(directoryPath))]
    if (logDirs.length === 0)
      this.missing('log.dirs', 'log.dirs is missing: set the directory for the data, e.g. log.dirs=/var/lib/millrace')
    for (const path of unknownCordons(this.text(CORDONED_LOG_DIRS) ?? '', logDirs))
      this.warnings.push(`${CORDONED_LOG_DIRS} names ${path}, which is not in log.dirs: correct or remove it`)
    if (nodeId === null || peer === null) return null
    const metadataDir = directoryPath(this.set.get('metadata.log.dir')?.value ?? logDirs[0] ?? '')
    const properties = this.properties()
    // As in Kafka, the node id can also be read as broker.id.
    properties.set('broker.id', String(nodeId))
    return {
      nodeId,
      ...roles,
      ...controllers,
      peer,
      listeners: own,
      http,
      registry: this.service('schema.registry.listener', roles),
      console: this.console(roles, security),
      security,
      logDirs,
      metadataDir,
      properties,
      rack: this.set.get('broker.rack')?.value ?? null,
      flushMode: this.text('flush.mode') === 'pagecache' ? 'pagecache' : 'fsync',
      number: this.number,
    }
  }

  private nodeId(): number | null {
    const entry = this.set.get('node.id')
    if (entry === undefined) {
      this.missing(
        'node.id',
        'node.id is missing: set a different number for every node of the cluster, e.g. node.id=1',
      )
      return null
    }
    const { ownNodeId, brokerId } = this
    if (ownNodeId !== null && brokerId !== null && Number(ownNodeId.value) !== Number(brokerId.value))
      this.problem(
        brokerId,
        `broker.id=${brokerId.value}: must be the same as node.id=${ownNodeId.value}; broker.id can be left out`,
      )
    const id = Number(entry.value)
    return Number.isInteger(id) ? id : null
  }

  private roles(): { broker: boolean; controller: boolean } {
    const roles = this.list('process.roles')
    if (roles.length === 0)
      this.missing(
        'process.roles',
        'process.roles is missing: set process.roles=broker,controller (Millrace does not use ZooKeeper)',
      )
    return { broker: roles.includes('broker'), controller: roles.includes('controller') }
  }

  /** Reads the controller quorum settings. `self` describes this node, or is null if it is not a controller. */
  private controllers(
    self: { id: number; peer: NodeConfig['peer'] } | null,
  ): Pick<NodeConfig, 'voters' | 'bootstrapControllers'> {
    const entry = this.set.get('controller.quorum.voters')
    const bootstrap = this.set.get('controller.quorum.bootstrap.servers')
    if (entry !== undefined) {
      const { voters, problems } = parseVoters(entry.value)
      for (const message of problems) this.problem(entry, message)
      if (bootstrap !== undefined) this.withoutEffect.push(bootstrap.key)
      return { voters, bootstrapControllers: [] }
    }
    if (bootstrap !== undefined) return this.bootstrap(bootstrap, self)
    this.missing(
      'controller.quorum.voters',
      'controller.quorum.voters is missing: list every controller as id@host:port, separated by commas',
    )
    return { voters: [], bootstrapControllers: [] }
  }

  /**
   * Reads `controller.quorum.bootstrap.servers`, which has no node IDs. If it lists only this node, as Apache Kafka 4's
   * default file does, this node is the sole voter of a new cluster. Otherwise the node joins the cluster at those
   * addresses.
   */
  private bootstrap(
    entry: Property,
    self: { id: number; peer: NodeConfig['peer'] } | null,
  ): Pick<NodeConfig, 'voters' | 'bootstrapControllers'> {
    const { addresses, problems } = parseAddresses(entry.value)
    for (const message of problems) this.problem(entry, `controller.quorum.bootstrap.servers: ${message}`)
    const [address] = addresses
    const { advertised } = self?.peer ?? {}
    const isOwn =
      address !== undefined &&
      addresses.length === 1 &&
      address.port === advertised?.port &&
      [advertised.host, 'localhost', '127.0.0.1', '::1'].includes(canonicalAddress(address.host))
    if (isOwn && self !== null) return { voters: [{ id: self.id, address }], bootstrapControllers: [] }
    return { voters: [], bootstrapControllers: addresses }
  }

  /** Reads `http.listener`. The advertised host is `ownHost`, unless the endpoint is bound to a specific address. */
  private http(ownHost = this.hostname): NodeConfig['http'] {
    const bind = this.address('http.listener')
    if (bind === null) return null
    const host = isAllInterfaces(bind.host) ? ownHost : bind.host
    return { bind, advertised: { host, port: bind.port } }
  }

  /**
   * Returns the address of the registry or console, or null if this node does not run that service. Both services
   * access the cluster as clients over inter-node connections, which only a broker can do.
   */
  private service(
    key: 'schema.registry.listener' | 'console.listener',
    { broker }: Pick<NodeConfig, 'broker'>,
  ): Address | null {
    const address = this.address(key)
    if (address === null || broker) return address
    this.warnings.push(`${key} has no effect on a node that is only a controller: set it on a broker`)
    return null
  }

  /** Returns the address of the console, or null if it is off or would receive passwords unencrypted. */
  private console(roles: Pick<NodeConfig, 'broker'>, security: NodeSecurity): Address | null {
    const address = this.service('console.listener', roles)
    if (address === null || !refusesHttpLogin(security, this.properties(), address.host)) return address
    this.warnings.push(
      `the console is not started, because passwords would reach it without TLS: put console.listener on 127.0.0.1, or ${HTTPS_FIX}`,
    )
    return null
  }

  /** Parses an address setting. Returns null if it is empty or invalid. */
  private address(key: 'http.listener' | 'schema.registry.listener' | 'console.listener'): Address | null {
    const entry = this.set.get(key)
    if (entry === undefined || entry.value === '') return null
    const address = parseHttpListener(entry.value)
    if (address === null) this.problem(entry, `${key}=${entry.value}: not host:port`)
    return address
  }
}

function declaredKey(key: string): ConfigKey {
  const declared = BROKER_KEYS.get(key)
  if (declared === undefined) throw new RangeError(`${key} is not a known broker setting`)
  return declared
}

/** Whether Kafka or Millrace knows the key, even if it has no effect in Millrace. */
export function isKnownKey(key: string): boolean {
  return isBrokerKey(key) || KEY_PREFIXES_WITHOUT_EFFECT.some((prefix) => key.startsWith(prefix))
}
