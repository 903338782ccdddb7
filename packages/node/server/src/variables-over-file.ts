import { canonicalAddress } from '@millrace/base'
import { parseList } from '@millrace/settings'
import { parseVoters } from './listeners.ts'
import type { Property } from './properties.ts'

type Settings = ReadonlyMap<string, Property>

/** The values that Compose files use to mean "not set". */
const NOT_SET: Readonly<Record<string, string>> = { 'advertised.listeners': '', 'broker.id': '-1' }
const LOCAL: readonly string[] = ['localhost', '127.0.0.1', '::1']
/** How much the inter-node port is raised if a client listener uses the same port. */
const PEER_PORT_OFFSET = 10_000

/**
 * Merges a file's settings with those from environment variables, which take precedence. Some settings must agree, such
 * as `listeners` and `advertised.listeners`. If a variable overrides one of them, the file's related settings are
 * adjusted to match.
 */
export function withVariables(file: readonly Property[], all: readonly Property[]): readonly Property[] {
  const variables = all.filter(({ key, value }) => NOT_SET[key] !== value)
  const [own, given] = [byKey(file), byKey(variables)]
  const id = given.get('node.id') ?? given.get('broker.id')
  // `node.id` and `broker.id` must agree. If a variable sets either of them, drop both from the file's settings.
  const rest = id === undefined ? file : file.filter(({ key }) => key !== 'node.id' && key !== 'broker.id')
  const pair = new ListenerSettings(own, given)
  const listeners = pair.listeners()
  const adapted = [listeners, pair.advertised(listeners), pair.protocols(), voter(own, given, listeners)]
  const found = adapted.filter((setting) => setting !== null)
  const replaced = new Set(found.map(({ key }) => key))
  // An adjusted setting with an empty value is removed.
  return [...rest, ...variables]
    .filter(({ key }) => !replaced.has(key))
    .concat(found.filter(({ value }) => value !== ''))
}

function byKey(settings: readonly Property[]): Settings {
  return new Map(settings.map((setting) => [setting.key, setting]))
}

/**
 * Reconciles the listener settings of the file and the environment. Each method returns an adjusted setting, or null if
 * no change is needed.
 */
class ListenerSettings {
  private readonly own: Settings
  private readonly given: Settings
  /** The names of the file's listeners that are needed for inter-node connections. */
  private readonly forNodes: readonly string[]

  constructor(own: Settings, given: Settings) {
    this.own = own
    this.given = given
    const all = new Map([...own, ...given])
    const names = isController(all) ? parseList(all.get('controller.listener.names')?.value ?? '') : []
    this.forNodes = [...names, all.get('peer.listener.name')?.value ?? ''].map((name) => name.toUpperCase())
  }

  /**
   * Adjusts `listeners`. If an environment variable advertises listeners that the file does not define, the node
   * listens at the advertised ports on all interfaces, as in Kafka's Docker images. The file's inter-node listener is
   * kept.
   */
  listeners(): Property | null {
    const advertised = this.given.get('advertised.listeners')
    const ofFile = listSetting(this.own, 'listeners')
    // If the file sets no `listeners`, derive them from the advertised listeners. The exception is a
    // `MILLRACE_ADVERTISED_LISTENERS` that names only PLAINTEXT, which keeps the default listener.
    const known = ofFile.length > 0 || advertised?.origin?.startsWith('KAFKA_') === true ? ofFile : ['PLAINTEXT']
    const isKnown = listSetting(this.given, 'advertised.listeners').every((item) => has(known, listenerName(item)))
    const chosen = this.given.get('listeners') ?? (advertised === undefined || isKnown ? undefined : advertised)
    if (chosen === undefined) return null
    const value = chosen === advertised ? onAllInterfaces(chosen.value) : chosen.value
    const items = parseList(value)
    const needsOwn = !items.some((item) => this.forNodes.includes(listenerName(item)))
    const kept = needsOwn ? ofFile.filter((item) => this.forNodes.includes(listenerName(item))) : []
    if (kept.length === 0 && chosen !== advertised) return null
    return { ...chosen, key: 'listeners', value: [...items, ...kept.map((item) => onFreePort(item, items))].join() }
  }

  /** Adjusts the file's `advertised.listeners` to include only listeners that still exist. */
  advertised(changed: Property | null): Property | null {
    const ofFile = this.own.get('advertised.listeners')
    const listeners = changed ?? this.given.get('listeners')
    if (ofFile === undefined || listeners === undefined || this.given.has('advertised.listeners')) return null
    const items = parseList(listeners.value)
    return {
      ...ofFile,
      value: parseList(ofFile.value)
        .filter((item) => has(items, listenerName(item)))
        .join(),
    }
  }

  /** Adds the protocols of the file's listeners to the protocol map from the environment. */
  protocols(): Property | null {
    const key = 'listener.security.protocol.map'
    const map = this.given.get(key)
    if (map === undefined) return null
    const known = parseList(map.value).map((item) => item.split(':', 1).join().toUpperCase())
    const ofFile = listSetting(this.own, key)
    // If the file has no protocol map, the file's controller listener implicitly uses PLAINTEXT (unless the listener is
    // named SSL or SASL_SSL). Add that mapping to the map from the environment.
    const byName = ofFile.length > 0 ? [] : listSetting(this.own, 'listeners').map(listenerName)
    const plain = byName.filter((name) => this.forNodes.includes(name) && !/^(SASL_)?SSL$/.test(name))
    const missing = [...ofFile, ...plain.map((name) => `${name}:PLAINTEXT`)].filter(
      (item) => !known.includes(item.split(':', 1).join().toUpperCase()),
    )
    return missing.length === 0 ? null : { ...map, value: [...parseList(map.value), ...missing].join() }
  }
}

/**
 * Adjusts `controller.quorum.voters` if the file lists this node as the only voter:
 * - If environment variables change the node's ID or port, updates the voter to match. Otherwise the node would wait
 *   for a voter that does not exist.
 * - If they describe a different node and set `controller.quorum.bootstrap.servers`, removes the voter.
 */
function voter(own: Settings, given: Settings, listeners: Property | null): Property | null {
  const all = new Map([...own, ...given, ...(listeners === null ? [] : ([[listeners.key, listeners]] as const))])
  const entry = own.get('controller.quorum.voters')
  const before = (own.get('node.id') ?? own.get('broker.id'))?.value
  const id = (given.get('node.id') ?? given.get('broker.id'))?.value ?? before
  if (entry === undefined || given.has('controller.quorum.voters')) return null
  const [first, ...others] = parseVoters(entry.value).voters
  if (first === undefined || others.length > 0 || !LOCAL.includes(canonicalAddress(first.address.host))) return null
  if (listSetting(given, 'controller.quorum.bootstrap.servers').length > 0) {
    // The variables set bootstrap servers, but the file's voter would take precedence over them and make the node look
    // for its controller on this machine. So drop that voter, unless the voter is this node.
    return isController(all) && id === before ? null : { ...entry, value: '' }
  }
  const port = controllerPort(all)
  // An invalid node ID is reported elsewhere.
  if (!/^\d+$/.test(id ?? '') || !isController(all) || port === null) return null
  // Leave the voter unchanged if both the node ID and the port differ from the file's. This may be a second node on the
  // same machine, which is meant to join the first node's cluster.
  const isChosen = [...listSetting(given, 'listeners'), ...listSetting(given, 'advertised.listeners')].some(
    (item) => listenerPort(item) === port,
  )
  const isFurther =
    id !== before && isChosen && port !== first.address.port && port !== first.address.port + PEER_PORT_OFFSET
  if (String(first.id) !== before || first.address.port !== controllerPort(own) || isFurther) return null
  return { ...entry, value: entry.value.trim().replace(/^\d+(@.*:)\d+$/, `${id}$1${port}`) }
}

function controllerPort(settings: Settings): number | null {
  const names = listSetting(settings, 'controller.listener.names').map((name) => name.toUpperCase())
  const found = listSetting(settings, 'listeners').find((item) => names.includes(listenerName(item)))
  return found === undefined ? null : listenerPort(found)
}

function isController(settings: Settings): boolean {
  return parseList(settings.get('process.roles')?.value ?? '').includes('controller')
}

function listSetting(settings: Settings, key: string): readonly string[] {
  return parseList(settings.get(key)?.value ?? '')
}

/** The name of a listener `NAME://host:port`. */
function listenerName(item: string): string {
  return item.replace(/:\/\/.*/, '').toUpperCase()
}

function has(items: readonly string[], name: string): boolean {
  return items.some((item) => listenerName(item) === name)
}

function onAllInterfaces(listeners: string): string {
  return listeners.replaceAll(/:\/\/(\[[^\]]*\]|[^:,]*):/g, '://0.0.0.0:')
}

function listenerPort(item: string): number {
  return Number(/\d+$/.exec(item)?.[0])
}

/** Moves the listener to a higher port if another listener uses the same one. */
function onFreePort(item: string, others: readonly string[]): string {
  const port = listenerPort(item)
  return others.some((other) => listenerPort(other) === port)
    ? onFreePort(item.replace(/\d+$/, String(port + PEER_PORT_OFFSET)), others)
    : item
}
