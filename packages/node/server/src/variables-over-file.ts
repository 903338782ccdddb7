import { canonicalAddress } from '@millrace/base'
import { parseList } from '@millrace/settings'
import { parseVoters } from './listeners.ts'
import type { Property } from './properties.ts'

type Settings = ReadonlyMap<string, Property>

/** The values with which Compose files leave a setting open. */
const NOT_SET: Readonly<Record<string, string>> = { 'advertised.listeners': '', 'broker.id': '-1' }
const LOCAL: readonly string[] = ['localhost', '127.0.0.1', '::1']
/** How far the port for other nodes moves if a listener for clients has it. */
const FURTHER = 10_000

/**
 * The settings of a file with those of environment variables, which win. Some settings fit only together, such as `listeners` and
 * `advertised.listeners`. If a variable replaces one of them, what the file says in the others follows it as far as they would contradict each other.
 */
export function withVariables(file: readonly Property[], all: readonly Property[]): readonly Property[] {
  const variables = all.filter(({ key, value }) => NOT_SET[key] !== value)
  const [own, given] = [byKey(file), byKey(variables)]
  const id = given.get('node.id') ?? given.get('broker.id')
  // Both keys have the id of the node, and must agree.
  const rest = id === undefined ? file : file.filter(({ key }) => key !== 'node.id' && key !== 'broker.id')
  const pair = new ListenerSettings(own, given)
  const listeners = pair.listeners()
  const adapted = [listeners, pair.advertised(listeners), pair.protocols(), voter(own, given, listeners)]
  const found = adapted.filter((one) => one !== null)
  const replaced = new Set(found.map(({ key }) => key))
  // An empty list means that the setting is left out.
  return [...rest, ...variables]
    .filter(({ key }) => !replaced.has(key))
    .concat(found.filter(({ value }) => value !== ''))
}

function byKey(settings: readonly Property[]): Settings {
  return new Map(settings.map((one) => [one.key, one]))
}

/** The settings of listeners. Each method returns a setting that must change so that it fits the others, or null. */
class ListenerSettings {
  private readonly own: Settings
  private readonly given: Settings
  /** The listeners of the file that the node needs for other nodes. */
  private readonly forNodes: readonly string[]

  constructor(own: Settings, given: Settings) {
    this.own = own
    this.given = given
    const all = new Map([...own, ...given])
    const names = isController(all) ? parseList(all.get('controller.listener.names')?.value ?? '') : []
    this.forNodes = [...names, all.get('peer.listener.name')?.value ?? ''].map((name) => name.toUpperCase())
  }

  /**
   * As in the images of Kafka, a node listens on the ports that a variable advertises, on all interfaces, unless the file has the same listeners. It also
   * keeps the listener for other nodes.
   */
  listeners(): Property | null {
    const advertised = this.given.get('advertised.listeners')
    const ofFile = listSetting(this.own, 'listeners')
    // Without a file only Kafka's variable does so. With ours the node has the listener that is the default.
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

  /** Those of the file that are still there. */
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

  /** The protocols of the variable, and those that the listeners of the file had. */
  protocols(): Property | null {
    const key = 'listener.security.protocol.map'
    const map = this.given.get(key)
    if (map === undefined) return null
    const known = parseList(map.value).map((item) => item.split(':', 1).join().toUpperCase())
    const ofFile = listSetting(this.own, key)
    // Without a map a controller listener is not encrypted, unless it has the name of a protocol.
    const byName = ofFile.length > 0 ? [] : listSetting(this.own, 'listeners').map(listenerName)
    const plain = byName.filter((name) => this.forNodes.includes(name) && !/^(SASL_)?SSL$/.test(name))
    const missing = [...ofFile, ...plain.map((name) => `${name}:PLAINTEXT`)].filter(
      (item) => !known.includes(item.split(':', 1).join().toUpperCase()),
    )
    return missing.length === 0 ? null : { ...map, value: [...parseList(map.value), ...missing].join() }
  }
}

/**
 * If the only voter of the file is the node itself, it is so also with another id or port: nobody else can be at its port of this machine. Otherwise the
 * node would wait for itself. For another node it does not apply if a variable has the addresses of controllers.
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
    // Voters win over these addresses. Another node than the one of the file would look for its controllers on this machine.
    return isController(all) && id === before ? null : { ...entry, value: '' }
  }
  const port = controllerPort(all)
  // An invalid id has an error of its own.
  if (!/^\d+$/.test(id ?? '') || !isController(all) || port === null) return null
  // With another id and another port, it could be a further node of this machine, which joins the cluster of the first one.
  const isFurther = id !== before && port !== first.address.port && port !== first.address.port + FURTHER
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

/** The listener, with a higher port if another one has its own. */
function onFreePort(item: string, others: readonly string[]): string {
  const port = listenerPort(item)
  return others.some((other) => listenerPort(other) === port) ? item.replace(/\d+$/, String(port + FURTHER)) : item
}
