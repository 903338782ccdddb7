import {
  type Address,
  type Disk,
  type Done,
  type Logger,
  readSmallFile,
  replaceSmallFile,
  formatAddress,
} from '@millrace/base'
import type { ControllerAddress } from '@millrace/rpc'

/** A node that may be the active controller. The id is -1 while it is unknown. */
export interface KnownController {
  readonly id: number
  readonly address: Address
}

export interface KnownControllersConfig {
  readonly nodeId: number
  readonly controllers: readonly KnownController[]
  readonly logDirs: readonly { readonly path: string; readonly failure?: Error | null }[]
}

const NAME = 'controllers.json'

/**
 * The addresses at which this broker looks for the active controller. The settings serve for the first contact. The active controller
 * then sends the list from the metadata log. If the settings differ from it, the broker keeps a copy in each log directory for its next start.
 */
export class KnownControllers {
  private readonly disk: Disk
  private readonly log: Logger
  private readonly config: KnownControllersConfig
  /** From the settings. Those of current controllers stay, because their advertised names may not resolve here. */
  private configured: readonly KnownController[]
  /** From the active controller. */
  private learned: readonly KnownController[] = []
  /** From the controller that responded last. It may be a former one with an old list, so this one only adds to the others. */
  private named: readonly KnownController[] = []
  /** The last content of the files. */
  private stored = ''
  /** The directories whose file is out of date. */
  private outdated: readonly string[] = []
  private writing = false
  private next = 0

  constructor({ disk, log }: { readonly disk: Disk; readonly log: Logger }, config: KnownControllersConfig) {
    this.disk = disk
    this.log = log
    this.config = config
    this.configured = config.controllers
  }

  /** Reads what an earlier process of this broker has learned. */
  load(done: () => void): void {
    readControllers(this.disk, this.paths, (controllers, text) => {
      this.learned = controllers
      this.stored = text
      const { all } = this
      // Brokers start with different controllers, so that they don't all connect to the same one.
      this.next = this.config.nodeId % Math.max(1, all.length)
      const own = all.findIndex(({ id }) => id === this.config.nodeId)
      if (own >= 0) this.next = own
      done()
    })
  }

  get all(): readonly KnownController[] {
    const { named, learned, configured } = this
    const known = learned.length > 0 ? [...named, ...learned, ...configured] : [...configured, ...named]
    const byAddress = new Map<string, KnownController>()
    for (const one of known) {
      const key = formatAddress(one.address)
      if ((byAddress.get(key)?.id ?? -1) === -1) byAddress.set(key, one)
    }
    return [...byAddress.values()]
  }

  /** The members of the quorum, as far as this broker knows. The configuration may name only some of them. */
  get voters(): readonly KnownController[] {
    const { learned, named, config } = this
    if (learned.length > 0) return learned
    return named.length > config.controllers.length ? named : config.controllers
  }

  /** Resolves a redirect to a controller. The redirecting node has just reported the address, so the configuration may be older. */
  find(id: number): KnownController | undefined {
    return [...this.named, ...this.all].find((one) => one.id === id)
  }

  /** Returns the controllers in round-robin order. */
  nextCandidate(): KnownController {
    const { all } = this
    const taken = all[this.next % all.length] as KnownController
    this.next = (this.next + 1) % all.length
    return taken
  }

  /** Records the list from a controller that may not be the active one. */
  suggest(controllers: readonly ControllerAddress[]): void {
    this.named = controllers.map(toKnownController)
  }

  /** Records the list from the active controller. It is empty if the metadata log has none. */
  learn(controllers: readonly ControllerAddress[]): void {
    if (controllers.length === 0) return
    this.learned = controllers.map(toKnownController)
    this.named = []
    this.configured = this.config.controllers.filter(({ id }) => id === -1 || controllers.some((one) => one.id === id))
    if (this.writing) return
    // A needless copy is emptied: it would lead a backup that is restored elsewhere to the original cluster.
    const text = formatList(this.learned) === formatList(this.config.controllers) ? '' : JSON.stringify(controllers)
    const isNew = text !== this.stored
    if (isNew) {
      this.stored = text
      this.outdated = this.paths
    }
    if (this.outdated.length > 0) this.write(isNew)
  }

  /** Writes the files one after the other. Those that cannot be written are retried with the next message of the controller. */
  private write(isFirst: boolean): void {
    const content = new TextEncoder().encode(this.stored)
    const failed: string[] = []
    this.writing = true
    const next = ([path, ...others]: readonly string[]): void => {
      if (path === undefined) {
        this.outdated = failed
        this.writing = false
        return
      }
      const written: Done<void> = (error) => {
        if (error !== null) failed.push(path)
        if (error !== null && isFirst)
          this.log.warn({ directory: path, error }, `cannot write the addresses of the controllers to ${path}`)
        next(others)
      }
      replaceSmallFile(this.disk, path, NAME, content)(written)
    }
    next(this.outdated)
  }

  private get paths(): readonly string[] {
    return this.config.logDirs.filter(({ failure }) => (failure ?? null) === null).map(({ path }) => path)
  }
}

/** Reads the controllers that an earlier process has stored in one of these directories, and the text of the file. There are none if it is missing. */
export function readControllers(
  disk: Disk,
  [path, ...others]: readonly string[],
  done: (controllers: readonly KnownController[], text: string) => void,
): void {
  if (path === undefined) return done([], '')
  readSmallFile(disk, `${path}/${NAME}`, (error, content) => {
    const text = error === null && content !== null ? new TextDecoder().decode(content) : ''
    const controllers = parse(text)
    if (controllers === null) readControllers(disk, others, done)
    else done(controllers.map(toKnownController), text)
  })
}

function formatList(controllers: readonly KnownController[]): string {
  return controllers
    .map(({ id, address }) => `${id}@${formatAddress(address)}`)
    .toSorted()
    .join()
}

function toKnownController({ id, host, port }: ControllerAddress): KnownController {
  return { id, address: { host, port } }
}

/** Null if the file is missing or damaged. */
function parse(text: string): readonly ControllerAddress[] | null {
  try {
    const value: unknown = JSON.parse(text)
    return Array.isArray(value) && value.length > 0 && value.every(isAddress) ? value : null
  } catch {
    return null
  }
}

function isAddress(value: unknown): value is ControllerAddress {
  if (typeof value !== 'object' || value === null) return false
  const { id, host, port } = value as Partial<Record<keyof ControllerAddress, unknown>>
  return Number.isInteger(id) && typeof host === 'string' && Number.isInteger(port)
}
