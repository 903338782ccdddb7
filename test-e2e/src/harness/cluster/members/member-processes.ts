// Runs the members of a group, each in a separate process.
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { KillableProcess } from '@millrace/chaos/process'
import type { MemberClient, MemberOptions, MemberReport } from './member.ts'
import { ReadingsFile } from './readings.ts'

const PROGRAM = fileURLToPath(new URL('program.ts', import.meta.url))
/** How long a member may take to leave the group before its process is killed. */
const LEAVE_MS = 20_000

/**
 * A group member in a child process. It logs the records that it reads to a file, which remains available after the
 * process exits.
 */
export class Member extends KillableProcess {
  readonly client: MemberClient
  readonly clientId: string
  readonly readings: ReadingsFile
  /** The wall-clock time at which the member started. */
  readonly startedMs = Date.now()
  /** The errors after which the client had to open a new stream. */
  readonly reopened: string[] = []
  /** The client's fatal error, if any. */
  failure: string | null = null
  /** Whether the member was the group leader in the last generation that it reported. */
  isLeader = false

  constructor(options: MemberOptions) {
    super()
    this.client = options.client
    this.clientId = options.clientId
    this.readings = new ReadingsFile(options.file)
    // Hides Node's warnings about negative timeouts of kafkajs.
    const command = [process.execPath, '--no-warnings', PROGRAM, JSON.stringify(options)] as const
    const child = this.spawn(command, ['ignore', 'ignore', 'inherit', 'ipc'])
    child.on('message', (report: MemberReport) => {
      if (report.kind === 'reopened') this.reopened.push(report.error)
      else if (report.kind === 'joined') this.isLeader = report.isLeader
      else if (report.kind === 'failed') this.failure ??= report.error
    })
    child.on('error', (error) => (this.failure ??= error.message))
  }

  /** Makes the member commit its offsets, leave the group and end. */
  async leave(): Promise<void> {
    const { child } = this
    if (child === null || !this.running) return
    const gone = once(child, 'exit')
    child.send('leave')
    const late = setTimeout(() => {
      this.failure ??= `did not leave within ${LEAVE_MS} ms`
      void this.kill()
    }, LEAVE_MS)
    await gone
    clearTimeout(late)
  }
}

export interface MemberProcessesOptions {
  readonly client: MemberClient
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  readonly retries?: MemberOptions['retries']
  /** The directory in which members log the records that they read. */
  readonly directory: string
}

export class MemberProcesses {
  /** All members in start order, including members that have exited. */
  readonly members: Member[] = []
  private readonly options: MemberProcessesOptions

  constructor(options: MemberProcessesOptions) {
    this.options = options
    mkdirSync(options.directory, { recursive: true })
  }

  get running(): readonly Member[] {
    return this.members.filter(({ running }) => running)
  }

  join(client: MemberClient = this.options.client): Member {
    const clientId = `member-${this.members.length + 1}`
    const { directory, ...options } = this.options
    const member = new Member({ ...options, client, clientId, file: join(directory, clientId) })
    this.members.push(member)
    return member
  }

  /** Loads the records that the members have read since the last call. */
  refresh(): void {
    for (const { readings } of this.members) readings.refresh()
  }

  /** The fatal errors of all clients. */
  failures(): string[] {
    return this.members.flatMap(({ clientId, failure }) => (failure === null ? [] : [`${clientId}: ${failure}`]))
  }

  /** Makes all members commit their offsets and leave. */
  async leave(): Promise<void> {
    await Promise.all(this.running.map((member) => member.leave()))
  }

  async kill(): Promise<void> {
    await Promise.all(this.running.map((member) => member.kill()))
  }
}
