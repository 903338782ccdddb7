// Leads the workers of an application through an erasure. See docs/internals/streams-erasure.md.
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { MillraceError, partitionKey, pluralize, sum } from '@millrace/base'
import type { Client, ErasureSelection } from '@millrace/client'
import { MAX_ERASED_KEYS, PROCESS_CLOCK, sleep, toSelections } from '@millrace/client/internal'
import type { NodeDescription } from '../../graph/describe.ts'
import { ErasureScope, type ErasureTarget } from '../../graph/erasure-scope.ts'
import { Lineage } from '../../graph/lineage.ts'
import { changelogTopic, lateTopic } from '../../graph/topology.ts'
import type { KeyBytes } from '../../task/erased-keys.ts'
import { createTopics, findTopics } from '../topics.ts'
import { storedVersion } from '../versions/stored-topology.ts'
import {
  decodeKeys,
  type EncodedKeys,
  encodeKeys,
  type Entry,
  ErasureLog,
  erasureTopic,
  PURGE_KEY,
  type Remains,
  type Report,
} from './erasure-log.ts'

/** The keys to erase from an application, and where they enter it. */
export interface StateErasureRequest extends ErasureTarget, KeyBytes {}

/** What an erasure covers in an application. */
export interface StateErasurePlan {
  readonly application: string
  readonly request: StateErasureRequest
  /** The stateful steps and global tables that lose the keys. */
  readonly steps: readonly string[]
  readonly repartitionTopics: readonly string[]
  /** The outputs that have the keys. The caller erases them after the state. */
  readonly outputs: readonly string[]
  /** The steps and topics that get data from those, but under other keys. They may keep some of it. */
  readonly uncovered: { readonly steps: readonly string[]; readonly topics: readonly string[] }
  /** @internal */
  readonly stored: { readonly version: number; readonly lastStage: number; readonly sources: readonly string[] }
}

/** What is left to do once the tasks have deleted the keys. */
export interface StateErasure {
  /** The cluster's erasures of the internal topics. `purgeState` must follow their receipts. */
  readonly erasureIds: readonly string[]
  /** The topics in which the application keeps failed and late records. */
  readonly deadLetterTopics: readonly string[]
  /** The outputs that want no tombstones. */
  readonly withoutTombstones: readonly string[]
}

/** The options of `eraseState` and `purgeState`. */
export interface StateErasureOptions {
  /** Called several times a second with what the erasure waits for. */
  readonly onWait?: (reason: string) => void
  /** Ends the wait. Workers still apply a request that was written. */
  readonly signal?: AbortSignal
}

const POLL_MS = 200

/**
 * Finds what an erasure covers in an application, and changes nothing. Rejects with `MillraceError` if there is no such
 * application or step, and with `AuthorizationError` if the user may not erase its internal topics.
 */
export async function planStateErasure(
  client: Client,
  application: string,
  request: StateErasureRequest,
): Promise<StateErasurePlan> {
  const count = request.keys.length + request.prefixes.length
  if (count === 0 || count > MAX_ERASED_KEYS)
    throw refusal(`An erasure of state has 1 to ${MAX_ERASED_KEYS} keys and prefixes, not ${count}.`, 'Divide them.')
  const { description } = (await storedVersion(client, application)) ?? {}
  if (description === undefined)
    throw refusal(`The streams application ${application} has never run on this cluster.`, 'Check its name.')
  const [scope, lineage] = [new ErasureScope(description, request), new Lineage(description)]
  const isNamed = (topic: string): boolean => request.topics.includes(topic)
  const globals = description.globalTables.filter(isNamed)
  if (scope.covered.length + globals.length === 0)
    throw refusal(
      `${application} reads none of the topics from which the keys are erased.`,
      'Name one of its inputs, or a step that has the keys from keyBy.',
    )
  const written = topicsWrittenBy(scope.covered)
  const repartitionTopics = written.filter((topic) => lineage.repartitions.has(topic))
  const changelogs = scope.covered.flatMap(({ stores }) => stores.map((name) => changelogTopic(application, { name })))
  for (const topic of [...changelogs, ...repartitionTopics])
    await client.admin.erase({ topic, keys: request.keys, prefixes: request.prefixes }, { validateOnly: true })
  return {
    application,
    request,
    steps: [...statefulNames(scope.covered), ...globals],
    repartitionTopics,
    outputs: lineage.outputs.filter((topic) => written.includes(topic) || isNamed(topic)),
    uncovered: { steps: statefulNames(scope.uncovered), topics: topicsWrittenBy(scope.uncovered) },
    stored: { version: description.version ?? 0, lastStage: scope.lastStage, sources: lineage.topics },
  }
}

/**
 * Has the running workers delete the keys, once they have processed all earlier records. Then records the erasures of
 * the internal topics. If it is interrupted, call it again.
 */
export async function eraseState(
  client: Client,
  plan: StateErasurePlan,
  options: StateErasureOptions = {},
): Promise<StateErasure> {
  const { application, request, stored } = plan
  const workers = new Workers(client, plan, options)
  const keys = encodeKeys(request)
  const [remains, reports]: [Remains[], Report[]] = [[], []]
  await createTopics(client, [erasureTopic(application)])
  for (let stage = 0; stage <= stored.lastStage; stage++) {
    await workers.awaitOffsets()
    const id = randomUUID()
    const { topics, steps = [] } = request
    await workers.log.write([[[id], { kind: 'deletion', stage, topics, steps, ...keys }]])
    reports.push(...(await workers.awaitReports(id, 'delete the keys')).values())
    remains.push(...workers.log.remains(id))
  }
  const erasureIds: string[] = []
  for (const selection of [...toRemainsSelections(remains), selectRequests(workers.log, application, keys)])
    erasureIds.push((await client.admin.erase(selection, { tombstones: selection.before === undefined })).id)
  const kept = [lateTopic(application), ...reports.flatMap(({ deadLetterTopic }) => deadLetterTopic ?? [])]
  return {
    erasureIds,
    deadLetterTopics: (await findTopics(client, kept)).map(({ name }) => name),
    withoutTombstones: [...new Set(reports.flatMap(({ withoutTombstones }) => withoutTombstones))],
  }
}

/**
 * Has all workers rewrite their local state without its deleted values, and delete their earlier snapshots. Resolves
 * with the number of workers. One that is stopped does so when it starts.
 */
export async function purgeState(
  client: Client,
  plan: StateErasurePlan,
  options: StateErasureOptions = {},
): Promise<number> {
  const workers = new Workers(client, plan, options)
  const id = randomUUID()
  await workers.log.write([
    [[PURGE_KEY], id],
    [[id], { kind: 'purge' }],
  ])
  const reports = await workers.awaitReports(id, 'purge their files', { ofAllMembers: true })
  await workers.log.write([[[id], null], ...reports.keys().map((member): Entry => [[id, member], null])])
  return reports.size
}

/** Waits for the workers of an application. */
class Workers {
  readonly log: ErasureLog
  private readonly client: Client
  private readonly plan: StateErasurePlan
  private readonly options: StateErasureOptions

  constructor(client: Client, plan: StateErasurePlan, options: StateErasureOptions) {
    this.client = client
    this.plan = plan
    this.options = options
    this.log = new ErasureLog(client, plan.application)
  }

  /** Resolves when the tasks have committed all records that their topics have now. */
  async awaitOffsets(): Promise<void> {
    const { admin } = this.client
    const topics = await admin.describeTopics(this.plan.stored.sources)
    const all = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => ({ topic, partition })),
    )
    let ends: readonly (number | null)[] = [null]
    await this.until(async () => {
      if (ends.includes(null)) ends = await admin.partitionOffsets(all, 'latest')
      if (ends.includes(null)) return 'a leader for each partition of its topics'
      const commits = await admin.groups.offsets(this.plan.application)
      const offsets = new Map(commits.map((commit) => [partitionKey(commit), commit.offset]))
      const starts = await admin.partitionOffsets(all, 'earliest')
      const lags = all.map((partition, at) => {
        const position = Math.max(starts[at] ?? 0, offsets.get(partitionKey(partition)) ?? 0)
        return Math.max(0, (ends[at] ?? 0) - position)
      })
      return sum(lags) === 0 ? null : `its tasks to process ${pluralize(sum(lags), 'earlier record')}`
    })
  }

  async awaitReports(id: string, work: string, { ofAllMembers = false } = {}): Promise<ReadonlyMap<string, Report>> {
    const { application, stored } = this.plan
    await this.until(async (members) => {
      await this.log.refresh(this.options.signal)
      const reports = this.log.reports(id)
      if (reports.values().some(({ version }) => version !== stored.version))
        throw refusal(
          `${application} runs another version than when the erasure began.`,
          'Finish the upgrade, and repeat the erasure.',
        )
      const counts = Array.from(reports.values(), ({ taskCount }) => taskCount)
      if (counts.length === 0) return `its workers to read ${erasureTopic(application).name}, and to ${work}`
      const tasks = Math.max(...counts) - new Set(reports.values().flatMap((report) => report.tasks)).size
      const silent = ofAllMembers ? members.filter((member) => !reports.has(member)).length : 0
      if (tasks > 0) return `${pluralize(tasks, 'task')} to ${work}`
      return silent > 0 ? `${pluralize(silent, 'worker')} to ${work}` : null
    })
    return this.log.reports(id)
  }

  /** Polls until `findAwaited` returns null. It gets the member IDs of the running workers. */
  private async until(findAwaited: (members: readonly string[]) => Promise<string | null>): Promise<void> {
    const { onWait, signal } = this.options
    for (; ; await sleep(PROCESS_CLOCK, POLL_MS, signal)) {
      signal?.throwIfAborted()
      const [group] = await this.client.admin.groups.describe([this.plan.application])
      const members = group?.members.map(({ memberId }) => memberId) ?? []
      const awaited = await findAwaited(members)
      if (awaited === null) return
      onWait?.(members.length === 0 ? 'a worker to start' : awaited)
    }
  }
}

function toRemainsSelections(remains: readonly Remains[]): ErasureSelection[] {
  return [...Map.groupBy(remains, ({ topic }) => topic)].flatMap(([topic, own]) => {
    const offsets = new Map(own.map(({ partition, before }) => [partition, before]))
    const before = Array.from({ length: Math.max(...offsets.keys()) + 1 }, (_, at) => offsets.get(at) ?? 0)
    const union = (field: keyof EncodedKeys): string[] => [...new Set(own.flatMap((found) => found[field]))]
    const { keys, prefixes } = decodeKeys({ keys: union('keys'), prefixes: union('prefixes') })
    return toSelections({ topic, before, keySuffixBytes: own[0]?.keySuffixBytes ?? 0 }, keys, prefixes)
  })
}

/** Selects the requests for these keys with their reports, including those of an interrupted attempt. */
function selectRequests(log: ErasureLog, application: string, { keys, prefixes }: EncodedKeys): ErasureSelection {
  const own = log.requests.filter(
    ([, request]) =>
      request.kind === 'deletion' && isDeepStrictEqual([request.keys, request.prefixes], [keys, prefixes]),
  )
  return { topic: erasureTopic(application).name, prefixes: own.map(([id]) => id) }
}

function statefulNames(nodes: readonly NodeDescription[]): string[] {
  return nodes.filter(({ stores }) => stores.length > 0).map(({ name }) => name)
}

function topicsWrittenBy(nodes: readonly NodeDescription[]): string[] {
  return [...new Set(nodes.flatMap(({ type, topic }) => (type === 'write' && topic) || []))]
}

function refusal(message: string, fix: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', message, { fix })
}
