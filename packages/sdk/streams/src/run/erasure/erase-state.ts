// Leads the workers of an application through an erasure. See docs/internals/streams-erasure.md.
import { randomUUID } from 'node:crypto'
import { MillraceError, partitionKey, pluralize, sum } from '@millrace/base'
import type { Client, ErasureSelection } from '@millrace/client'
import { MAX_ERASED_KEYS, PROCESS_CLOCK, sleep, toSelections } from '@millrace/client/internal'
import type { NodeDescription } from '../../graph/describe.ts'
import { ErasureScope, type ErasureTarget } from '../../graph/erasure-scope.ts'
import { versionNumber } from '../../graph/history.ts'
import { Lineage } from '../../graph/lineage.ts'
import { changelogTopic, lateTopic } from '../../graph/topology.ts'
import type { KeyBytes } from '../../task/erased-keys.ts'
import { findDroppedTopics } from '../reprocessing/reset.ts'
import { createTopics, findTopics } from '../topics.ts'
import { storedVersion } from '../versions/stored-topology.ts'
import {
  decodeKeys,
  type DeletionRequest,
  type EncodedKeys,
  encodeKeys,
  type Entry,
  ErasureLog,
  erasureTopic,
  PURGE_KEY,
  type Remains,
  type Report,
  toBase64,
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
  /** The topics of steps that the application has dropped. They are not erased, and can be deleted. */
  readonly droppedTopics: readonly string[]
  /** @internal */
  readonly stored: {
    readonly version: number
    readonly stages: readonly (readonly string[])[]
    readonly sources: readonly string[]
  }
}

/** What is left to do once the tasks have deleted the keys. */
export interface StateErasure {
  /** The cluster's erasures of the internal topics. `purgeState` must follow their receipts. */
  readonly erasureIds: readonly string[]
  /** The topics in which the application keeps failed and late records. */
  readonly deadLetterTopics: readonly string[]
  /** The bytes of the keys in each output's format. */
  readonly encodedKeys: ReadonlyMap<string, readonly Uint8Array[]>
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

/** The options of `eraseState`. */
export interface EraseStateOptions extends StateErasureOptions {
  /** The bytes in which a search has found the keys, by input. The tasks decode those that have a schema. */
  readonly encodedKeys?: ReadonlyMap<string, readonly Uint8Array[]>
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
  const stored = await storedVersion(client, application)
  if (stored === null)
    throw refusal(`The streams application ${application} has never run on this cluster.`, 'Check its name.')
  const { description } = stored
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
  const existing = (await client.admin.listTopics()).map(({ name }) => name)
  const stages = Array.from({ length: scope.lastStage + 1 }, (_, stage) =>
    scope.covered.filter((node) => scope.stageOf(node) === stage).map(({ name }) => name),
  )
  return {
    application,
    request,
    steps: [...statefulNames(scope.covered), ...globals],
    repartitionTopics,
    outputs: lineage.outputs.filter((topic) => written.includes(topic) || isNamed(topic)),
    uncovered: { steps: statefulNames(scope.uncovered), topics: topicsWrittenBy(scope.uncovered) },
    droppedTopics: findDroppedTopics(stored, existing),
    stored: { version: versionNumber(stored), stages, sources: lineage.topics },
  }
}

/**
 * Has the running workers delete the keys, once they have processed all earlier records. Then records the erasures of
 * the internal topics. If it is interrupted, call it again.
 */
export async function eraseState(
  client: Client,
  plan: StateErasurePlan,
  options: EraseStateOptions = {},
): Promise<StateErasure> {
  const { application, request, stored } = plan
  const workers = new Workers(client, plan, options)
  const keys = encodeKeys(request)
  const [remains, reports]: [Remains[], Report[]] = [[], []]
  await createTopics(client, [erasureTopic(application)])
  const otherForms = (topic: string): string[] => [
    ...new Set(options.encodedKeys?.get(topic)?.map(toBase64)).difference(new Set(keys.keys)),
  ]
  const topics = request.topics.map((topic) => [topic, otherForms(topic)] as const)
  for (const nodes of stored.stages) {
    await workers.awaitOffsets()
    const id = await workers.awaitDeletion({ kind: 'deletion', nodes, topics, ...keys })
    reports.push(...workers.log.reports(id).values())
    remains.push(...workers.log.remains(id))
  }
  const isOfOutput = ({ topic }: Pick<Remains, 'topic'>): boolean => plan.outputs.includes(topic)
  const internal = toRemainsSelections(remains.filter((own) => !isOfOutput(own)))
  const erasureIds: string[] = []
  for (const selection of [...internal, workers.selectRequests(keys)])
    erasureIds.push((await client.admin.erase(selection, { tombstones: selection.before === undefined })).id)
  const kept = [lateTopic(application), ...reports.flatMap(({ deadLetterTopic }) => deadLetterTopic ?? [])]
  return {
    erasureIds,
    deadLetterTopics: (await findTopics(client, kept)).map(({ name }) => name),
    encodedKeys: new Map(
      plan.outputs.map((topic) => [topic, unite(remains.filter((own) => own.topic === topic)).keys]),
    ),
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
  private readonly requestIds: string[] = []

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

  /** Resolves with the ID of a request that all tasks have fulfilled. */
  async awaitDeletion(request: DeletionRequest): Promise<string> {
    for (;;) {
      const id = randomUUID()
      this.requestIds.push(id)
      await this.log.write([[[id], request]])
      await this.awaitReports(id, 'delete the keys')
      if (this.log.hasRequest(id)) return id
    }
  }

  /** Selects the own requests with their reports, and those of interrupted attempts that have no other keys. */
  selectRequests({ keys, prefixes }: EncodedKeys): ErasureSelection {
    const [ownKeys, ownPrefixes] = [new Set(keys), new Set(prefixes)]
    const included = this.log.requests.filter(
      ([, request]) =>
        request.kind === 'deletion' &&
        request.keys.every((key) => ownKeys.has(key)) &&
        request.prefixes.every((prefix) => ownPrefixes.has(prefix)),
    )
    const ids = new Set([...this.requestIds, ...included.map(([id]) => id)])
    return { topic: erasureTopic(this.plan.application).name, prefixes: [...ids] }
  }

  /** Also resolves if the request is gone, because another erasure of its keys has ended. */
  async awaitReports(id: string, work: string, { ofAllMembers = false } = {}): Promise<ReadonlyMap<string, Report>> {
    const { application, stored } = this.plan
    await this.until(async (members) => {
      await this.log.refresh(this.options.signal)
      if (this.requestIds.includes(id) && !this.log.hasRequest(id)) return null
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
    const { keys, prefixes } = unite(own)
    return toSelections({ topic, before, keySuffixBytes: own[0]?.keySuffixBytes ?? 0 }, keys, prefixes)
  })
}

function unite(remains: readonly Remains[]): KeyBytes {
  const union = (field: keyof EncodedKeys): string[] => [...new Set(remains.flatMap((own) => own[field]))]
  return decodeKeys({ keys: union('keys'), prefixes: union('prefixes') })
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
