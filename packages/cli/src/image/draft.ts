import { type ConfigProblem, type ParsedListener, parseListeners, type Property } from '@millrace/server'
import { parseList } from '@millrace/settings'

/** The origin of a setting that the user has not given. */
export const IMAGE_DEFAULT = 'the default of the image'

/** What the translation knows about the container. */
export interface Container {
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The mount points that the user has asked for. */
  readonly mounts: readonly string[]
  /** Returns the text of a file, or null if the file does not exist. */
  read(path: string): string | null
}

/** The settings of a node while the rules of the translation complete them. */
export class Draft {
  readonly problems: ConfigProblem[] = []
  readonly warnings: string[] = []
  /** The variables that are not settings, but that a rule has applied. */
  readonly applied = new Set<string>()
  /** Whether the node keeps defaults of the image's file. */
  inherits = false
  readonly container: Container
  readonly #settings: Map<string, Property>

  constructor(settings: readonly Property[], container: Container) {
    this.#settings = new Map(settings.map((setting) => [setting.key, setting]))
    this.container = container
  }

  get settings(): readonly Property[] {
    return [...this.#settings.values()]
  }

  get nodeId(): string | undefined {
    return this.get('node.id') ?? this.get('broker.id')
  }

  get hasQuorum(): boolean {
    return this.has('controller.quorum.voters') || this.has('controller.quorum.bootstrap.servers')
  }

  get logDirs(): readonly string[] {
    return this.list(this.has('log.dirs') ? 'log.dirs' : 'log.dir')
  }

  has(key: string): boolean {
    return this.#settings.has(key)
  }

  get(key: string): string | undefined {
    return this.#settings.get(key)?.value.trim()
  }

  origin(key: string): string | undefined {
    return this.#settings.get(key)?.origin
  }

  list(key: string): readonly string[] {
    return parseList(this.get(key) ?? '')
  }

  /** Returns the valid listeners. The node reports the invalid ones later. */
  listeners(key: 'listeners' | 'advertised.listeners'): readonly ParsedListener[] {
    return parseListeners(this.get(key) ?? '').listeners
  }

  /** Returns the security protocol of a listener, which is its name unless the protocol map has an entry. */
  protocol(listener: string): string {
    const entries = this.list('listener.security.protocol.map').map((entry) => entry.toUpperCase().split(':'))
    return entries.find(([name]) => name === listener)?.[1] ?? listener
  }

  /** Returns a variable that is not a setting, and records that it was applied. */
  take(variable: string): string | undefined {
    this.applied.add(variable)
    return this.container.variables[variable]?.trim() || undefined
  }

  set(key: string, value: string, origin = this.origin(key) ?? IMAGE_DEFAULT): void {
    this.#settings.set(key, { key, value, origin, line: 0 })
  }

  setDefault(key: string, value: string, origin?: string): void {
    if (!this.has(key)) this.set(key, value, origin)
  }

  append(key: string, item: string): void {
    this.set(key, [...this.list(key), item].join())
  }

  refuse(origin: string, message: string): void {
    this.problems.push({ line: 0, key: origin, origin, message })
  }
}
