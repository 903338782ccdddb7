// A group that reads a topic while records are written to it, in a cluster of processes.
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../cluster-view.ts'
import { CommitMonitor } from './commit-monitor.ts'
import { MemberProcesses } from './member-processes.ts'
import type { MemberClient, MemberOptions } from './member.ts'
import { PacedWriter } from './paced-writer.ts'
import { type Pause, findPauses, type Span } from './pauses.ts'
import { checkReadings, type ReadingsCheck } from './check-readings.ts'

export interface ScenarioOptions {
  readonly client: MemberClient
  readonly partitions: number
  /** Written records per second. */
  readonly rate: number
  readonly members: number
  readonly retries?: MemberOptions['retries']
}

export interface Outcome extends ReadingsCheck {
  /** How many times a member's client library closed its message stream, so that the member had to open a new one. */
  readonly reopened: number
  readonly good: boolean
  /** Descriptions of all problems. */
  readonly trouble: readonly string[]
}

const SETTLE_MS = 120_000
/** The time allowed for the final commits, which exceeds the session timeout. */
const COMMIT_MS = 20_000

/** Runs the writer and the group. Call `stop` at the end. */
export class GroupScenario {
  readonly group: string
  readonly topic: string
  readonly processes: MemberProcesses
  readonly client: Client
  private readonly options: ScenarioOptions
  private writer: PacedWriter | null = null
  private monitor: CommitMonitor | null = null

  constructor(cluster: Cluster, options: ScenarioOptions) {
    this.options = options
    this.group = `group-of-${options.client}`
    this.topic = `topic-of-${options.client}`
    this.client = createClient({ bootstrap: cluster.bootstrap })
    this.processes = new MemberProcesses({
      client: options.client,
      retries: options.retries,
      bootstrap: cluster.bootstrap,
      group: this.group,
      topic: this.topic,
      directory: join(cluster.directory, this.group),
    })
  }

  /** Starts the writer and the members. Resolves when all members are reading. */
  async begin(bootstrap: readonly string[]): Promise<void> {
    const { partitions, rate, members } = this.options
    const configs = { 'message.timestamp.type': 'LogAppendTime', 'min.insync.replicas': '2' }
    await this.client.admin.createTopic({ name: this.topic, partitions, replicationFactor: 3, configs })
    // Before starting the members, wait until the topic's last partitions are available. Creating thousands of logs
    // takes a while, and would delay the creation of the offsets topic.
    for (let partition = Math.max(0, partitions - 3); partition < partitions; partition++)
      await this.client.admin.offsets(this.topic, partition, { timeoutMs: SETTLE_MS })
    const record = (number: number) => ({ topic: this.topic, partition: number % partitions, value: String(number) })
    this.writer = new PacedWriter(bootstrap, { rate, record }).start()
    for (let at = 0; at < members; at++) this.processes.join()
    await this.settled()
    this.monitor = new CommitMonitor(this.client, this.group)
  }

  /** Waits until the group is stable, and every running member has joined and is reading. */
  async settled(timeoutMs = SETTLE_MS): Promise<void> {
    const { partitions } = this.options
    const sinceMs = Date.now()
    const failures = await waitFor(`group ${this.group} is stable`, timeoutMs, async () => {
      const failed = this.processes.failures()
      if (failed.length > 0) return failed
      const [group] = await this.client.admin.groups.describe([this.group])
      const members = group?.members ?? []
      const owned = members.reduce((sum, { assignment }) => sum + assignment.length, 0)
      const { running } = this.processes
      if (group?.state !== 'Stable' || members.length !== running.length || owned !== partitions)
        throw new Error(`${group?.state} with ${members.length} of ${running.length} members, ${owned} partitions`)
      this.processes.refresh()
      return running.every(({ readings }) => (readings.all.at(-1)?.atMs ?? 0) >= sinceMs) ? [] : null
    })
    if (failures.length > 0) throw new Error(failures.join('\n'))
  }

  /** Returns the pauses of each member that read both before and after the span. */
  pausesOver({ startedMs, endedMs }: Span): Pause[][] {
    return this.processes.members
      .map(({ readings: { all } }) => all)
      .filter((all) => (all[0]?.atMs ?? Infinity) < startedMs && (all.at(-1)?.atMs ?? 0) > endedMs)
      .map(findPauses)
  }

  /** Returns the longest time between append and first read, for records that were first read within the span. */
  longestWait({ startedMs, endedMs }: Span): number {
    let longest = 0
    const firstMs = new Map<string, number>()
    for (const { readings } of this.processes.members)
      for (const { partition, offset, atMs } of readings.all) {
        const record = `${partition}:${offset}`
        firstMs.set(record, Math.min(atMs, firstMs.get(record) ?? Infinity))
      }
    for (const { readings } of this.processes.members)
      for (const { partition, offset, atMs, appendedMs } of readings.all)
        if (atMs >= startedMs && atMs <= endedMs && firstMs.get(`${partition}:${offset}`) === atMs)
          longest = Math.max(longest, atMs - appendedMs)
    return longest
  }

  /** Stops writing, waits until all records are read, stops the members, and checks the results. */
  async finish(): Promise<Outcome> {
    await this.writer?.stop()
    const ends = await this.ends()
    const trouble: string[] = []
    await this.readToEnd(ends).catch((error: unknown) => trouble.push(String(error)))
    await this.processes.leave()
    await this.monitor?.stop()
    this.processes.refresh()
    const acknowledged = this.writer?.acknowledged ?? []
    const readings = this.processes.members.map((member) => member.readings.all)
    const check = checkReadings(readings, { acknowledged, ends })
    trouble.push(
      ...this.processes.failures(),
      ...(this.writer?.failures ?? []),
      ...(this.monitor?.trouble ?? []),
      ...(await this.uncommitted(ends)),
    )
    if (check.skipped.length > 0)
      trouble.push(`${check.skipped.length} skipped records: ${check.skipped.slice(0, 10).join(', ')}`)
    if (check.missing.length > 0)
      trouble.push(`${check.missing.length} missing numbers: ${check.missing.slice(0, 10).join(', ')}`)
    const resets = readings.flatMap((all) => this.monitor?.resets(all) ?? [])
    if (resets.length > 0) {
      const some = resets.slice(0, 10).map(({ partition, offset }) => `${partition}:${offset}`)
      trouble.push(`${resets.length} records were read long after they were committed: ${some.join(', ')}`)
    }
    const reopened = this.processes.members.reduce((sum, member) => sum + member.reopened.length, 0)
    return { ...check, reopened, good: trouble.length === 0, trouble }
  }

  async coordinator(): Promise<number> {
    const [group] = await this.client.admin.groups.describe([this.group])
    return group?.coordinator.id ?? -1
  }

  /** Ends the members and the writer, if they are still running. */
  async stop(): Promise<void> {
    await this.processes.kill()
    await this.writer?.stop()
    await this.monitor?.stop()
    await this.client.close()
  }

  private async ends(): Promise<ReadonlyMap<number, number>> {
    const partitions = Array.from({ length: this.options.partitions }, (_, partition) => ({
      topic: this.topic,
      partition,
    }))
    const offsets = await this.client.admin.partitionOffsets(partitions, 'latest')
    return new Map(
      offsets.map((offset, partition) => {
        if (offset === null) throw new Error(`partition ${partition} has no leader`)
        return [partition, offset]
      }),
    )
  }

  private async readToEnd(ends: ReadonlyMap<number, number>): Promise<void> {
    await waitFor('all records are read', SETTLE_MS, () => {
      this.processes.refresh()
      const readings = this.processes.members.map((member) => member.readings.all)
      return checkReadings(readings, { acknowledged: [], ends }).skipped.length === 0 ? true : null
    })
    // Wait for the final commits. They can be late after a coordinator change, because a member must rejoin and read
    // again before it commits.
    await waitFor('all records are committed', COMMIT_MS, async () =>
      (await this.uncommitted(ends)).length === 0 ? true : null,
    )
  }

  /** Returns descriptions of the partitions whose end is not committed. */
  private async uncommitted(ends: ReadonlyMap<number, number>): Promise<string[]> {
    const committed = await this.monitor?.committed()
    return [...ends]
      .filter(([partition, end]) => end > 0 && committed?.get(partition) !== end)
      .map(
        ([partition, end]) =>
          `partition ${partition} ends at ${end}, but the committed offset is ${committed?.get(partition)}`,
      )
  }
}

export function outcomeLines(outcome: Outcome): string[] {
  return [
    `written      ${outcome.written}`,
    `read         ${outcome.read}`,
    `skipped      ${outcome.skipped.length + outcome.missing.length}`,
    `read again   ${outcome.repeated}, at most ${outcome.oldestRepeatMs} ms after the first time`,
    ...(outcome.reopened > 0 ? [`new streams  ${outcome.reopened}, opened after the client had closed one`] : []),
    ...outcome.trouble.map((trouble) => `WRONG        ${trouble}`),
  ]
}
