import type { SpawnOptions } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isListening, KillableProcess } from '@millrace/chaos/process'

export interface Launch extends Pick<SpawnOptions, 'env'> {
  readonly command: readonly string[]
  /** The port that must accept connections, or a probe that must resolve with true. */
  readonly ready: number | (() => Promise<boolean>)
  /** The signal that ends the server. Default SIGKILL. */
  readonly endSignal?: NodeJS.Signals
}

const START_MS = 600_000

/** A server that a test needs besides its cluster. Disposing of it ends the process, and deletes its directory. */
export class ScratchServer extends KillableProcess implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-server-'))
  private endSignal: NodeJS.Signals = 'SIGKILL'
  private readonly end = (): void => void this.child?.kill(this.endSignal)

  /** Resolves when the server is ready. If it does not start, it is disposed of, and the error has its output. */
  async start({ command, ready, endSignal = 'SIGKILL', ...options }: Launch): Promise<this> {
    this.endSignal = endSignal
    this.spawnWithFiles(command, join(this.directory, 'log'), { ...options, cwd: this.directory })
    process.once('exit', this.end)
    const isReady = typeof ready === 'number' ? () => isListening(ready) : ready
    await this.until('it is ready', isReady).catch(async (error: unknown) => {
      await this[Symbol.asyncDispose]()
      throw error
    })
    return this
  }

  /** Waits for a condition. An error counts as false. Gives up if the server exits. */
  async until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
    if (await this.waitUntil(() => isTrue().catch(() => false), START_MS)) return
    throw new Error(`${this.child?.spawnfile} gives no sign that ${what}: ${this.log().slice(-3_000)}`)
  }

  log(): string {
    return readFileSync(join(this.directory, 'log'), 'utf8')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.end)
    this.end()
    await this.waitUntil(async () => false, START_MS)
    if (process.env['MILLRACE_KEEP'] === undefined) rmSync(this.directory, { recursive: true, force: true })
  }
}
