import { once } from 'node:events'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { KillableProcess } from '@millrace/chaos/process'

const PROGRAM = join(dirname(fileURLToPath(import.meta.url)), 'reading-program.ts')

export interface Position {
  readonly partition: number
  readonly offset: number
}

/** A kafkajs consumer in a separate process, with the records that it has read. */
export class Reader extends KillableProcess {
  readonly read: Position[] = []
  /** The partitions of its latest assignment. */
  owned: readonly number[] = []

  constructor(bootstrap: readonly string[], group: string, topic: string) {
    super()
    const command = [process.execPath, '--no-warnings', PROGRAM, bootstrap.join(','), group, topic] as const
    const { stdout } = this.spawn(command, ['ignore', 'pipe', 'inherit', 'ipc'])
    if (stdout !== null) createInterface(stdout).on('line', (line) => this.line(line))
  }

  /** Kills the process, so that it cannot leave the group. Resolves when all its output has been read. */
  override async kill(): Promise<void> {
    if (this.child === null || !this.running) return
    const gone = once(this.child, 'close')
    this.child.kill('SIGKILL')
    await gone
  }

  private line(line: string): void {
    const message = JSON.parse(line) as ['owns', number[]] | ['read', number, number]
    if (message[0] === 'owns') this.owned = message[1]
    else this.read.push({ partition: message[1], offset: message[2] })
  }
}
