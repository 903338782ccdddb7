import { assert, MillraceError } from '@millrace/base'
import { currentSystem } from '@millrace/runtime'
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ChaosNode } from '../types.ts'
import { NodeClock } from '../faults/clock.ts'
import { damageFiles, rotSegments } from '../faults/damage.ts'
import { SlowSyncs } from '../faults/slow-syncs.ts'
import { isListening, KillableProcess } from './killable-process.ts'
import type { ClusterSettings } from './machines.ts'
import { nodeFiles, type NodeAddress, type NodeFiles, formatProperties } from './properties.ts'

const START_TIMEOUT_MS = 120_000
/** The grace period of a shutdown before SIGKILL, as under systemd or Kubernetes. */
const STOP_TIMEOUT_MS = 60_000

/** A node that is a process of this machine, with its files in a directory. */
export class ProcessNode extends KillableProcess implements ChaosNode {
  readonly id: number
  protected readonly files: NodeFiles
  protected readonly address: NodeAddress
  private readonly settings: ClusterSettings
  private readonly clock: NodeClock
  private readonly syncs: SlowSyncs

  constructor(id: number, settings: ClusterSettings) {
    super()
    this.id = id
    this.settings = settings
    this.files = nodeFiles(settings.directory, id)
    this.address = settings.addresses[id - 1] as NodeAddress
    mkdirSync(this.files.disk, { recursive: true })
    writeFileSync(this.files.properties, formatProperties(id, settings, this.files.data))
    this.clock = new NodeClock(this.files.directory, settings.seenDirectory)
    this.syncs = new SlowSyncs(this.files.directory, settings.seenDirectory)
  }

  async start(): Promise<void> {
    if (!this.running) this.launch()
    if (await this.waitUntil(() => this.accepts(), START_TIMEOUT_MS)) return
    throw this.failure(
      this.running ? `did not accept clients within ${START_TIMEOUT_MS / 1000} s` : 'exited before it accepted clients',
    )
  }

  async stop(): Promise<void> {
    // Resume first, because a paused process would not handle SIGTERM.
    await this.resume()
    const timer = setTimeout(() => void this.signal('SIGKILL'), STOP_TIMEOUT_MS)
    await this.kill('SIGTERM')
    clearTimeout(timer)
  }

  async pause(): Promise<void> {
    await this.kill('SIGSTOP')
  }

  async resume(): Promise<void> {
    await this.kill('SIGCONT')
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
    return this.clock.shift(byMs)
  }

  /** Kills the node without waiting, for use in an exit handler. */
  killNow(): void {
    this.child?.kill('SIGKILL')
  }

  /** The command that runs the node in the foreground. */
  protected command(): readonly string[] {
    return [...this.settings.program, 'server', '--config', this.files.properties]
  }

  protected nodeOptions(): string {
    return [...this.settings.nodeOptions, this.clock.option, this.syncs.option].join(' ')
  }

  protected override async signal(signal: NodeJS.Signals): Promise<void> {
    if (signal === 'SIGTERM' && !currentSystem().hasSignals) this.child?.send('shutdown', () => undefined)
    else this.child?.kill(signal)
  }

  protected accepts(): Promise<boolean> {
    return isListening(this.address.port, this.address.host)
  }

  private launch(): void {
    // Do not pass on variables such as KAFKA_LISTENERS, which would reconfigure the node.
    const inherited = Object.entries(process.env).filter(([name]) => !/^(?:KAFKA|MILLRACE)_/.test(name))
    // The node exits together with this process, because it stops when its IPC channel closes.
    const child = this.spawnWithFiles(this.command(), this.files.log, {
      errorFile: this.files.errors,
      ...currentSystem().background,
      env: { ...Object.fromEntries(inherited), NODE_OPTIONS: this.nodeOptions() },
    })
    child.once('error', (error) => appendFileSync(this.files.errors, `${error.message}\n`))
  }

  private failure(what: string): MillraceError {
    const errors = readFileSync(this.files.errors, 'utf8').trim()
    return new MillraceError('IO_FAILED', `Node ${this.id} ${what}. ${errors}`.trim(), {
      fix: `See its log: ${this.files.log}`,
    })
  }
}

function impossible(reason: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `This fault is not supported for a plain process: ${reason}.`)
}
