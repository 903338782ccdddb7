import { Draw, isRetriable } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Client } from '@millrace/client'
import type { SimulatedCluster, SimulatedProcess } from '@millrace/sim'
import type { LoggedRecord, NewRecord, Preview, RegistryLog } from '../../src/topic/registry-log.ts'
import { topicLog } from '../../src/topic/topic-log.ts'
import { previewIn, schema } from './opened-log.ts'

/** A write that the test requested from a registry instance. */
interface Change {
  readonly name: string
  /** The first version that the change wrote, or null after an error or no response. */
  version: number | null
}

/**
 * The records that one registry instance has applied. They have consecutive version numbers, and each names the change
 * that wrote it.
 */
interface State {
  readonly records: LoggedRecord[]
}

interface Opened {
  readonly client: Client
  readonly log: RegistryLog
  readonly state: State
}

const SUBJECT = 'orders'
/** Long enough for a leader election and for a transaction to end. */
const TIMEOUT_MS = 8_000
const MAX_CHANGES = 200

/** Runs several registry instances that write concurrently, while the test kills them and drops their connections. */
export class Instances {
  readonly changes: Change[] = []
  /** The error messages of failed calls. */
  readonly errors: string[] = []
  private readonly cluster: SimulatedCluster
  private readonly draw: Draw
  private readonly hasFaults: boolean
  private isHealed = false
  private processes = 0

  /** `hasFaults` says whether faults are injected into the cluster. The registry instances get faults either way. */
  constructor(cluster: SimulatedCluster, seed: number, hasFaults: boolean) {
    this.cluster = cluster
    this.hasFaults = hasFaults
    this.draw = new Draw(new SeededRandom(`instances/${seed}`))
  }

  /** Runs `count` instances until the cluster has healed, then checks the results. */
  async run(count: number): Promise<void> {
    const runs = Array.from({ length: count }, () => this.keepRunning())
    await this.cluster.healed
    this.isHealed = true
    await Promise.all(runs)
    const process = this.cluster.startProcess('registry-last')
    await process.run(async () => {
      const { log, state } = await this.open(process)
      await this.change(log, state, process.name)
    })
    process.kill()
    this.check(await this.finalStates(2))
  }

  private get isOver(): boolean {
    return this.isHealed || this.changes.length >= MAX_CHANGES
  }

  /** Starts a new instance whenever the previous instance ends. */
  private async keepRunning(): Promise<void> {
    while (!this.isOver) {
      const process = this.cluster.startProcess(`registry-${++this.processes}`)
      void process.run(() => this.live(process))
      for (let faults = this.draw.between(0, 5); faults > 0 && !this.isOver; faults--) {
        await this.cluster.sleep(this.draw.around(700))
        process.disconnect()
      }
      await this.cluster.sleep(this.draw.around(1_500))
      process.kill()
    }
  }

  private async live(process: SimulatedProcess): Promise<void> {
    const { log, state } = await this.open(process)
    const write = async (at: number): Promise<void> => {
      for (let number = 1; !this.isOver; number++) {
        await process.sleep(this.draw.around(this.draw.pick([5, 200])))
        if (this.draw.chance(30)) await this.poll(log, state)
        else await this.change(log, state, `${process.name}/${at}.${number}`)
      }
    }
    await Promise.all([write(1), write(2), write(3), write(4)])
  }

  private async change(log: RegistryLog, state: State, name: string): Promise<void> {
    const change: Change = { name, version: null }
    const count = this.draw.between(1, 3)
    this.changes.push(change)
    try {
      change.version = await log.write(() => {
        const next = state.records.length + 1
        return { records: Array.from({ length: count }, (_, at) => record(next + at, name, count)), answer: next }
      })
    } catch (error) {
      return this.failed(error)
    }
    if (named(state.records[change.version - 1]) !== name)
      throw new Error(`${name} was answered before its instance had applied it`)
  }

  /**
   * Checks that a read sees every acknowledged write. Not enforced under cluster faults, where a stale leader may
   * respond.
   */
  private async poll(log: RegistryLog, state: State): Promise<void> {
    const last = Math.max(0, ...this.changes.map(({ version }) => version ?? 0))
    try {
      await log.current()
    } catch (error) {
      return this.failed(error)
    }
    if (state.records.length < last && !this.hasFaults)
      throw new Error(`version ${last} is missing: there are ${state.records.length}`)
  }

  private failed(error: unknown): void {
    // A broker whose clock is hours behind rejects timestamps as too far in the future.
    if (!isRetriable(error) && !(error as Error).message.includes('message.timestamp.after.max.ms')) throw error
    this.errors.push((error as Error).message)
  }

  private async open(process: SimulatedProcess): Promise<Opened> {
    const state: State = { records: [] }
    const client = process.client({ requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 })
    const broken = (offset: number, reason: string): never => {
      throw new Error(`the record at ${offset} is broken: ${reason}`)
    }
    const restarted = (): never => {
      throw new Error('the log was restarted')
    }
    const previewed = previewIn(state.records)
    const preview: Preview = (records, offset) => (this.draw.chance(10) ? null : previewed(records, offset))
    const open = topicLog({ client, clock: process, timeoutMs: TIMEOUT_MS })
    return { client, log: await open((logged) => state.records.push(logged), broken, restarted, preview), state }
  }

  private finalStates(count: number): Promise<readonly State[]> {
    const read = async (): Promise<State> => {
      const process = this.cluster.startProcess(`registry-${++this.processes}`)
      return process.run(async () => {
        const { client, log, state } = await this.open(process)
        await log.current()
        await log.close()
        await client.close()
        await process.sleep(100)
        if (process.left.length > 0) throw new Error(`a closed log has left ${process.left.join(', ')}`)
        return state
      })
    }
    return Promise.all(Array.from({ length: count }, read))
  }

  private check([state, other]: readonly State[]): void {
    const records = state?.records ?? []
    if (JSON.stringify(records) !== JSON.stringify(other?.records)) throw new Error('two instances have other records')
    const versions = new Map<string, number[]>()
    for (const [at, one] of records.entries()) {
      const { key } = one
      if (key.keytype !== 'SCHEMA' || key.version !== at + 1)
        throw new Error(`record ${at + 1} has ${JSON.stringify(key)}: its decision was made on an old state`)
      const name = named(one)
      const own = [...(versions.get(name) ?? []), at + 1]
      versions.set(name, own)
      if (own.length > countOf(one)) throw new Error(`${name} was written twice`)
    }
    for (const { name, version } of this.changes) {
      const found = versions.get(name) ?? []
      if (found.length > 0 && found.length !== countOf(records[(found[0] as number) - 1]))
        throw new Error(`${name} has only ${found.length} of its records`)
      if (version !== null && found[0] !== version)
        throw new Error(`${name} was acknowledged with version ${version}, but has ${found[0] ?? 'none'}`)
    }
  }
}

function record(version: number, name: string, count: number): NewRecord {
  const { key, value } = schema(SUBJECT, version)
  return { key, value: { ...(value as object), name, count } }
}

/** Returns the number of records in the change that this record belongs to. */
function countOf(record: LoggedRecord | undefined): number {
  return (record?.value as { readonly count?: number } | undefined)?.count ?? 0
}

function named(record: LoggedRecord | undefined): string {
  return (record?.value as { readonly name?: string } | undefined)?.name ?? 'nobody'
}
