import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { startProcess } from './cli-process.ts'

/** Runs a node, a registry or a console as a process until it is disposed. */
export class Running implements AsyncDisposable {
  readonly child: ChildProcess
  private readonly ready: string
  lines: Record<string, unknown>[] = []

  constructor(command: 'server' | 'registry' | 'console', ...args: readonly string[]) {
    this.ready = { server: 'node ready', registry: 'schema registry ready', console: 'console ready' }[command]
    const child = startProcess(command, ...(command === 'server' ? [] : ['--json']), ...args)
    let text = ''
    child.stdout.on('data', (chunk: Buffer) => {
      text += chunk.toString()
      this.lines = text
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line) as Record<string, unknown>)
    })
    this.child = child
  }

  /** Waits for the log line with this event, and returns it. */
  async line(event: string): Promise<Record<string, unknown>> {
    for (;;) {
      const found = this.lines.find((line) => line['event'] === event)
      if (found !== undefined) return found
      await sleep(20)
    }
  }

  async url(): Promise<string> {
    return String((await this.line(this.ready))['url'])
  }

  /** Sends Ctrl-C and returns the exit code. */
  async end(): Promise<number | null> {
    if (this.child.exitCode !== null) return this.child.exitCode
    const end = once(this.child, 'exit')
    this.child.kill('SIGINT')
    return ((await end) as [number | null])[0]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end()
  }
}
