// A group member that runs as a command line program.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Program } from './adapter.ts'
import type { PollAnswer, ReadRecord } from './operations.ts'

export interface MemberOutput {
  /** Parses the complete records of the output, and returns the remaining bytes. */
  readonly parse: (printed: Buffer) => { readonly records: readonly ReadRecord[]; readonly rest: Buffer }
  /** Parses the partitions of the member from a line of standard error, or returns null. */
  readonly assigned?: (line: string) => readonly number[] | null
}

const LEAVE_MS = 15_000

/** A running consumer program. */
export class ProgramMember {
  private readonly child: ChildProcess
  private readonly output: MemberOutput
  private printed: Buffer = Buffer.alloc(0)
  private errors = ''
  /** The incomplete last line of standard error. */
  private line = ''
  private assigned: readonly number[] | null

  constructor(program: Program, output: MemberOutput) {
    this.output = output
    this.assigned = output.assigned === undefined ? null : []
    this.child = spawn(program.command, program.args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.child.stdout?.on('data', (chunk: Buffer) => (this.printed = Buffer.concat([this.printed, chunk])))
    this.child.stderr?.on('data', (chunk: Buffer) => this.said(chunk.toString()))
    this.child.once('error', (error) => (this.errors += error.message))
  }

  /** Returns the records read since the last call. If there are none, waits up to `timeoutMs` for a record. */
  async poll(timeoutMs: number): Promise<PollAnswer> {
    const deadline = Date.now() + timeoutMs
    for (;;) {
      const { records, rest } = this.output.parse(this.printed)
      this.printed = rest
      if (records.length > 0 || Date.now() >= deadline) return { records, assigned: this.assigned }
      if (this.child.exitCode !== null)
        throw new Error(`the consumer exited with code ${this.child.exitCode}: ${this.errors.slice(-400)}`)
      await sleep(20)
    }
  }

  /** Stops the program like Ctrl-C, and waits until it has exited. */
  async leave(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return
    const gone = once(this.child, 'exit')
    this.child.kill('SIGINT')
    const late = setTimeout(() => this.child.kill('SIGKILL'), LEAVE_MS)
    await gone
    clearTimeout(late)
  }

  private said(text: string): void {
    this.errors = `${this.errors}${text}`.slice(-4000)
    // The last line may be incomplete.
    const lines = `${this.line}${text}`.split('\n')
    this.line = lines.pop() ?? ''
    for (const line of lines) this.assigned = this.output.assigned?.(line) ?? this.assigned
  }
}
