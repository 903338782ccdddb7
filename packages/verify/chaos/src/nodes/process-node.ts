import { assert, MillraceError } from '@millrace/base'
import { thisSystem } from '@millrace/runtime'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ChaosNode } from '../types.ts'
import { NodeClock } from '../faults/clock.ts'
import { damageFiles } from '../faults/damage.ts'
import type { ClusterSettings } from './machines.ts'
import { filesOf, type NodeAddress, type NodeFiles, propertiesOf } from './properties.ts'

const START_TIMEOUT_MS = 120_000
/** The grace period of a shutdown before SIGKILL, as under systemd or Kubernetes. */
const STOP_TIMEOUT_MS = 60_000

/** A node that is a process of this machine, with its files in a directory. */
export class ProcessNode implements ChaosNode {
  readonly id: number
  protected readonly files: NodeFiles
  protected readonly address: NodeAddress
  private readonly settings: ClusterSettings
  private readonly clock: NodeClock
  private child: ChildProcess | null = null

  constructor(id: number, settings: ClusterSettings) {
    this.id = id
    this.settings = settings
    this.files = filesOf(settings.folder, id)
    this.address = settings.addresses[id - 1] as NodeAddress
    mkdirSync(this.files.disk, { recursive: true })
    writeFileSync(this.files.properties, propertiesOf(id, settings, this.files.data))
    this.clock = new NodeClock(this.files.folder, settings.seenFolder)
  }

  get running(): boolean {
    return this.child !== null && this.child.exitCode === null && this.child.signalCode === null
  }

  async start(): Promise<void> {
    if (!this.running) this.spawn()
    const deadline = performance.now() + START_TIMEOUT_MS
    while (!(await this.accepts())) {
      if (!this.running) throw this.failure('exited before it accepted clients')
      if (performance.now() > deadline) throw this.failure(`did not accept clients within ${START_TIMEOUT_MS / 1000} s`)
      await sleep(20)
    }
  }

  kill(): Promise<void> {
    return this.end('SIGKILL')
  }

  async stop(): Promise<void> {
    // A paused process would not receive the signal.
    await this.resume()
    const timer = setTimeout(() => void this.signal('SIGKILL'), STOP_TIMEOUT_MS)
    await this.end('SIGTERM')
    clearTimeout(timer)
  }

  async pause(): Promise<void> {
    if (this.running) await this.signal('SIGSTOP')
  }

  async resume(): Promise<void> {
    if (this.running) await this.signal('SIGCONT')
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

  async wipe(): Promise<void> {
    assert(!this.running, `node ${this.id} is running, so its files cannot be deleted`)
    for (const name of readdirSync(this.files.disk))
      rmSync(join(this.files.disk, name), { recursive: true, force: true, maxRetries: 10 })
  }

  async damage(random: { below(limit: number): number }): Promise<readonly string[]> {
    assert(!this.running, `node ${this.id} is running, so its files cannot be damaged`)
    return damageFiles(this.files.data, random)
  }

  shiftClock(byMs: number): Promise<void> {
    return this.clock.shift(byMs)
  }

  /** Kills the process while this one exits, without waiting. */
  killNow(): void {
    this.child?.kill('SIGKILL')
  }

  /** The id of the process, or null while none runs. */
  protected get pid(): number | null {
    return this.running ? (this.child?.pid ?? null) : null
  }

  /** The command that starts the node, and runs as long as it does. */
  protected command(): readonly string[] {
    return [...this.settings.program, 'server', '--config', this.files.properties]
  }

  /** NODE_OPTIONS of the node. */
  protected nodeOptions(): string {
    return [...this.settings.nodeOptions, this.clock.option].join(' ')
  }

  protected async signal(signal: NodeJS.Signals): Promise<void> {
    if (signal === 'SIGTERM' && !thisSystem().hasSignals) this.child?.send('shutdown', () => undefined)
    else this.child?.kill(signal)
  }

  protected accepts(): Promise<boolean> {
    return accepts(this.address)
  }

  private async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    if (this.child === null || !this.running) return
    const ended = once(this.child, 'exit')
    await this.signal(signal)
    await ended
  }

  private spawn(): void {
    // Uses files instead of pipes, so that output before a kill is not lost.
    const log = openSync(this.files.log, 'a')
    const errors = openSync(this.files.errors, 'a')
    const [program = '', ...args] = this.command()
    // Variables for another node, such as KAFKA_LISTENERS, must not change this one.
    const inherited = Object.entries(process.env).filter(([name]) => !/^(?:KAFKA|MILLRACE)_/.test(name))
    // The node stops itself when the IPC channel is closed.
    this.child = spawn(program, args, {
      stdio: ['ignore', log, errors, 'ipc'],
      ...thisSystem().background,
      env: { ...Object.fromEntries(inherited), NODE_OPTIONS: this.nodeOptions() },
    })
    this.child.once('error', (error) => appendFileSync(this.files.errors, `${error.message}\n`))
    this.child.channel?.unref()
    closeSync(log)
    closeSync(errors)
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

function accepts({ host, port }: NodeAddress): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1_000 })
    const end = (accepted: boolean): void => {
      socket.destroy()
      resolve(accepted)
    }
    socket.once('connect', () => end(true))
    socket.once('timeout', () => end(false))
    socket.once('error', () => end(false))
  })
}
