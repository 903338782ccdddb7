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
 * The addresses at which this broker looks for the active controller. The first contact uses the configured addresses.
 * The controller then sends the current list of controllers from the metadata log. If that list differs from the
 * configuration, we save it in each log directory for the next start.
 */
export class KnownControllers {
  private readonly disk: Disk
  private readonly log: Logger
  private readonly config: KnownControllersConfig
  /**
   * The controller addresses from the configuration. We keep trying them even after learning the controllers'
   * advertised addresses, because those may not resolve on this machine.
   */
  private configured: readonly KnownController[]
  /** The addresses that the active controller sent. */
  private learned: readonly KnownController[] = []
  /**
   * The addresses from the last controller that responded. They may be stale, so they only supplement `configured` and
   * `learned`.
   */
  private named: readonly KnownController[] = []
  /** The most recent content of the saved controller list. */
  private stored = ''
  /** The log directories whose saved controller list is out of date. */
  private outdated: readonly string[] = []
  private writing = false
  private next = 0

  constructor({ disk, log }: { readonly disk: Disk; readonly log: Logger }, config: KnownControllersConfig) {
    this.disk = disk
    this.log = log
    this.config = config
    this.configured = config.controllers
  }

  /** Loads the controller list that was saved before the last restart. */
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
    for (const controller of known) {
      const key = formatAddress(controller.address)
      if ((byAddress.get(key)?.id ?? -1) === -1) byAddress.set(key, controller)
    }
    return [...byAddress.values()]
  }

  /** The members of the quorum, as far as this broker knows. The configuration may name only some of them. */
  get voters(): readonly KnownController[] {
    const { learned, named, config } = this
    if (learned.length > 0) return learned
    return named.length > config.controllers.length ? named : config.controllers
  }

  /**
   * Looks up the target of a redirect. Prefers the address that the redirecting node just sent, because the configured
   * one may be stale.
   */
  find(id: number): KnownController | undefined {
    return [...this.named, ...this.all].find((controller) => controller.id === id)
  }

  /** Returns the next controller to try, in round-robin order. */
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

  /**
   * Records the list of controllers that the active controller sent. An empty list means that the metadata log does not
   * record the controllers, and is ignored.
   */
  learn(controllers: readonly ControllerAddress[]): void {
    if (controllers.length === 0) return
    this.learned = controllers.map(toKnownController)
    this.named = []
    this.configured = this.config.controllers.filter(
      ({ id }) => id === -1 || controllers.some((controller) => controller.id === id),
    )
    if (this.writing) return
    // If the list matches the configuration, save an empty file instead. This disk may later be restored from a backup
    // in another location, where saved addresses would still point to the original cluster.
    const text = formatList(this.learned) === formatList(this.config.controllers) ? '' : JSON.stringify(controllers)
    const isNew = text !== this.stored
    if (isNew) {
      this.stored = text
      this.outdated = this.paths
    }
    if (this.outdated.length > 0) this.write(isNew)
  }

  /** Writes the list to each directory in turn. Failed writes are retried on the controller's next message. */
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

/**
 * Reads the saved controller list, and its raw text, from one of these directories. The list is empty if there is no
 * file.
 */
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

/** Parses the saved controller list. Returns null if the file is missing or damaged. */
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
