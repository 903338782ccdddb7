import { assert, MillraceError } from '@millrace/base'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ChaosNode } from '../types.ts'
import { damageFiles, rotSegments } from '../faults/damage.ts'
import { CLOCK, Preload, SYNCS } from '../faults/preloads.ts'
import { nodeFiles, type NodeAddress, type NodeFiles, wiring } from './properties.ts'
import { type NodeProgram, ServerProcess } from './server-process.ts'

/** The settings shared by all nodes of an environment. */
export interface NodeSettings {
  /** Where the nodes keep their files, in subdirectories `n1`, `n2` and so on. */
  readonly directory: string
  /**
   * The command line that runs Millrace, to which `server --config FILE` is added. A `NodeProgram` runs unchanged, so
   * it does not get `nodeOptions`, and its clock and syncs cannot be disturbed.
   */
  readonly program: readonly string[] | NodeProgram
  /** Node.js options for the nodes, such as `--max-old-space-size=512`. */
  readonly nodeOptions: readonly string[]
  /** Lines for server.properties of every node. */
  readonly overrides: readonly string[]
  /**
   * Whether `delayDisk` slows the block device, where that is possible. This makes all disk I/O cost more CPU time.
   * Otherwise it delays the syncs inside the node's process.
   */
  readonly hasSlowDevices: boolean
}

export interface ClusterSettings extends NodeSettings {
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
  /** The path under which a node sees its own directory, if that differs from the path on the host. */
  readonly seenDirectory?: string
}

/** A node that is a process of this machine, with its files in a directory. */
export class ProcessNode extends ServerProcess implements ChaosNode {
  readonly peerPort: number
  readonly httpPort: number
  /** The node's `log.dirs` directory. */
  readonly data: string
  protected readonly files: NodeFiles
  protected readonly address: NodeAddress
  private readonly settings: ClusterSettings
  protected readonly clock: Preload
  protected readonly syncs: Preload

  constructor(id: number, settings: ClusterSettings) {
    const files = nodeFiles(settings.directory, id)
    const address = settings.addresses[id - 1] as NodeAddress
    super(id, { ...address, directory: files.directory, program: toProgram(settings.program) })
    this.settings = settings
    this.files = files
    this.address = address
    this.peerPort = address.peerPort
    this.httpPort = address.httpPort
    this.data = files.data
    mkdirSync(files.disk)
    this.clock = new Preload(CLOCK, files.directory, settings.seenDirectory)
    this.syncs = new Preload(SYNCS, files.directory, settings.seenDirectory)
    if (this.hasPreloads) this.program = { ...this.program, env: { ...cleanEnv(), NODE_OPTIONS: this.nodeOptions() } }
    const own = this.program.lines?.({ ...address, host: address.peerHost ?? address.host }) ?? []
    const lines = [...wiring(id, settings.addresses, files.data), ...own, ...settings.overrides]
    writeFileSync(this.configFile, `${lines.join('\n')}\n`)
    this.program.prepare?.(this.configFile)
  }

  cutPower(): Promise<void> {
    return Promise.reject(impossible('its disk cannot lose writes'))
  }

  fillDisk(_full: boolean): Promise<void> {
    return Promise.reject(impossible('it has no disk of its own'))
  }

  hangDisk(_hangs: boolean): Promise<void> {
    return Promise.reject(impossible('it has no disk of its own'))
  }

  delayDisk(delayMs: number): Promise<void> {
    return this.adjust(this.syncs, delayMs)
  }

  async wipe(): Promise<void> {
    assert(!this.running, `node ${this.id} is running, so its files cannot be deleted`)
    for (const name of readdirSync(this.files.disk))
      rmSync(join(this.files.disk, name), { recursive: true, force: true, maxRetries: 10 })
  }

  async rot(random: { below(limit: number): number }, mayRot: (offset: number) => boolean): Promise<number> {
    return rotSegments(this.files.data, random, mayRot)
  }

  async damage(random: { below(limit: number): number }): Promise<readonly string[]> {
    assert(!this.running, `node ${this.id} is running, so its files cannot be damaged`)
    return damageFiles(this.files.data, random)
  }

  /** Resolves once the node has had time to pick up the change. */
  async shiftClock(byMs: number): Promise<void> {
    await this.adjust(this.clock, this.clock.ms + byMs)
    await sleep(CLOCK.intervalMs)
  }

  hasReadShift(): boolean {
    const reported = this.errors().match(/(?<=^The clock is shifted by )\S+/gm)
    return reported?.at(-1) === String(this.clock.ms)
  }

  protected async adjust(preload: Preload, ms: number): Promise<void> {
    assert(this.hasPreloads, `node ${this.id} runs another program, so its clock and syncs cannot be disturbed`)
    preload.set(ms)
  }

  protected nodeOptions(): string {
    return [...this.settings.nodeOptions, this.clock.option, this.syncs.option].join(' ')
  }

  private get hasPreloads(): boolean {
    return !('command' in this.settings.program)
  }
}

function toProgram(program: ClusterSettings['program']): NodeProgram {
  if ('command' in program) return program
  return {
    lines: ({ host, httpPort }) => [`http.listener=${host}:${httpPort}`],
    command: (configFile) => [...program, 'server', '--config', configFile],
  }
}

/** Returns the environment without variables such as KAFKA_LISTENERS, which would reconfigure a node. */
function cleanEnv(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(?:KAFKA|MILLRACE)_/.test(name)))
}

function impossible(reason: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `This fault is not supported for a plain process: ${reason}.`)
}
