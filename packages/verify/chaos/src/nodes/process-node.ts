import { assert, MillraceError } from '@millrace/base'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ChaosNode } from '../types.ts'
import { NodeClock } from '../faults/clock.ts'
import { damageFiles, rotSegments } from '../faults/damage.ts'
import { SlowSyncs } from '../faults/slow-syncs.ts'
import { nodeFiles, type NodeAddress, type NodeFiles, formatProperties } from './properties.ts'
import { type NodeProgram, ServerProcess } from './server-process.ts'

/** The settings shared by all nodes of an environment. */
export interface NodeSettings {
  readonly directory: string
  /** The command line of Millrace, or another program. */
  readonly program: readonly string[] | NodeProgram
  /** The entries of the nodes' NODE_OPTIONS. */
  readonly nodeOptions: readonly string[]
  /** Lines for server.properties. */
  readonly overrides: readonly string[]
  /** Whether nodes with their own disks get block devices that can be slowed. */
  readonly hasSlowDevices?: boolean
  /** The path under which a node sees its own directory, if that differs from the path on the host. */
  readonly seenDirectory?: string
}

export interface ClusterSettings extends NodeSettings {
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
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
  private readonly clock: NodeClock
  private readonly syncs: SlowSyncs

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
    this.clock = new NodeClock(files.directory, settings.seenDirectory)
    this.syncs = new SlowSyncs(files.directory, settings.seenDirectory)
    if (this.hasPreloads) this.program = { ...this.program, env: { ...cleanEnv(), NODE_OPTIONS: this.nodeOptions() } }
    const own = this.program.lines?.({ ...address, host: address.peerHost ?? address.host }) ?? []
    const overrides = [...own, ...settings.overrides]
    writeFileSync(this.configFile, formatProperties(id, { ...settings, overrides }, files.data))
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

  async delayDisk(delayMs: number): Promise<void> {
    assert(this.hasPreloads, `the syncs of node ${this.id} cannot be delayed, because it runs another program`)
    this.syncs.set(delayMs)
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

  shiftClock(byMs: number): Promise<void> {
    assert(this.hasPreloads, `the clock of node ${this.id} cannot be shifted, because it runs another program`)
    return this.clock.shift(byMs)
  }

  hasReadShift(): boolean {
    return this.clock.isReportedIn(readFileSync(this.errorFile, 'utf8'))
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
