import { getOrInsert } from '@millrace/base'
import { type NodeConfig, readNodeConfig } from '@millrace/server'
import { hostOf } from '../plan/action.ts'
import { type FileChanges, formatProperties } from './node-properties.ts'
import type { Plan } from '../plan/plan.ts'

const FIRST_PORT = 9093

/** The nodes' config files, which operators edit. A change takes effect at a node's next start. */
export class ServerFiles implements FileChanges {
  areComplete = false
  private readonly plan: Plan
  private readonly ports = new Map<number, number>()
  private readonly directories = new Map<number, string>()
  private readonly configs = new Map<number, NodeConfig>()

  constructor(plan: Plan) {
    this.plan = plan
  }

  /** Returns the config that the node would read if it started now. */
  configOf(id: number): NodeConfig {
    return getOrInsert(this.configs, id, () => this.read(id, hostOf(id)))
  }

  /** Returns the config of a duplicate node that runs on `host` with a copy of the file. */
  copyOf(id: number, host: string): NodeConfig {
    return this.read(id, host)
  }

  controllerPort(id: number): number {
    return this.ports.get(id) ?? FIRST_PORT
  }

  logDirs(id: number): string | null {
    return this.directories.get(id) ?? null
  }

  /** Returns the controllers that a node's config file lists. */
  namedBy(id: number): readonly number[] {
    return this.configOf(id).voters.map((voter) => voter.id)
  }

  /**
   * Gives a controller a new address. Every config file with the old address is rewritten, and from then on lists all
   * controllers instead of only the initial voters.
   */
  move(id: number): void {
    if (this.plan.initialVoters?.includes(id) === true) this.areComplete = true
    this.ports.set(id, this.controllerPort(id) + 10)
    this.configs.clear()
  }

  /** Prepends a directory to `log.dirs`. Returns false if the node already has an added directory. */
  addDirectory(id: number): boolean {
    if (this.directories.has(id)) return false
    this.directories.set(id, ['/first', ...this.configOf(id).logDirs].join())
    this.configs.delete(id)
    return true
  }

  private read(id: number, host: string): NodeConfig {
    const { config, problems } = readNodeConfig(formatProperties(this.plan, id, { changes: this, host }), host)
    if (config === null) throw new Error(problems.map(({ message }) => message).join('\n'))
    return config
  }
}
