import { argument, ErrorCode } from '@millrace/base'
import { PruneStateApi, type PruneStateRequest, type PruneStateResponse, retryTopic } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { KafkaError } from '../errors.ts'
import { callback } from '../options.ts'
import { limits, namedArguments, notIgnored, OPTIONS } from './arguments.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { deleteRetryTopic } from './retry-topic-deletion.ts'

/** What `admin.prune` deletes. */
export type PruneKind = 'groups' | 'transactionalIds'

/** The options of `admin.prune`. */
export interface PruneOptions extends CallOptions {
  /** The IDs to delete. `*` matches any text. */
  readonly pattern: string
  /** The minimum time since an ID was last used. */
  readonly idleMs: number
  /** Finds the IDs without deleting them. */
  readonly dryRun?: boolean
  /**
   * Also deletes groups that may be in use: share groups without members, and groups that had members when their
   * partition became too large to load.
   */
  readonly force?: boolean
  /** Receives the IDs as they are deleted. The IDs of a response that was lost are missing. */
  readonly onIds?: (ids: readonly string[]) => void
}

/** The result of `admin.prune`. */
export interface PruneResult {
  /** The number of IDs that were deleted, or found by a dry run. */
  readonly count: number
  /** The number of further IDs that `force` would delete. */
  readonly uncertain: number
}

const { flag, integerAtLeast, objectOf, oneOf, optional, text } = argument

export const PRUNE_ARGUMENTS = namedArguments({
  kind: oneOf('groups', 'transactionalIds'),
  options: objectOf<PruneOptions>(
    OPTIONS,
    {
      ...limits,
      pattern: text,
      idleMs: integerAtLeast(0),
      dryRun: optional(flag),
      force: optional(flag),
      onIds: optional(callback),
    },
    notIgnored(/dry|validate/i, 'dryRun'),
  ),
})

/** A page of a partition that is not loaded takes a scan of its whole log, after the scans that are waiting. */
const PAGE_TIMEOUT_MS = 600_000

export async function prune(call: AdminCall, what: PruneKind, options: PruneOptions): Promise<PruneResult> {
  const { pattern, idleMs, dryRun = false, force = false, onIds } = options
  const result = { count: 0, uncertain: 0 }
  const query = { kind: what, partition: -1, pattern, idleMs, dryRun, force, cursor: 0, only: null }
  const deletedGroups = new Set<string>()
  const failures: Error[] = []
  const deletesGroups = what === 'groups' && !dryRun
  const topics = new Set(deletesGroups ? (await call.cluster.allTopics(call.retryPolicy)).map(({ name }) => name) : [])
  for await (const [{ ids, uncertain }] of pages(call, query)) {
    result.count += ids.length
    result.uncertain += uncertain
    if (ids.length > 0) onIds?.(ids)
    for (const id of ids)
      if (topics.has(retryTopic(id)))
        await deleteRetryTopic(call, id).catch((error: Error) => void failures.push(error))
    if (deletesGroups && force) for (const id of ids) deletedGroups.add(id)
  }
  if (deletedGroups.size > 0) await pruneQueues(call, query, deletedGroups)
  // Name every retry topic that is left, because another run would no longer find its group.
  if (failures[0] !== undefined)
    throw Object.assign(failures[0], { message: failures.map(({ message }) => message).join('\n') })
  return result
}

/** A share group cannot delete its queue state while the partition of either is too large to load. */
async function pruneQueues(call: AdminCall, query: PruneStateRequest, groups: ReadonlySet<string>): Promise<void> {
  for await (const [{ ids }, request] of pages(call, { ...query, kind: 'queues', dryRun: true })) {
    const only = ids.filter((id) => groups.has(id))
    if (only.length > 0) await prunePage(call, { ...request, dryRun: false, only })
  }
}

/** Requests each page of each partition, and yields it with its request. */
async function* pages(
  call: AdminCall,
  query: PruneStateRequest,
): AsyncGenerator<readonly [PruneStateResponse, PruneStateRequest], void> {
  for (const partition of (await call.retry('pruning', () => findLeaders(call, query))).keys())
    for (let cursor = 0; cursor >= 0;) {
      const request = { ...query, partition, cursor }
      const page = await prunePage(call, request)
      yield [page, request]
      cursor = page.next
    }
}

function prunePage(call: AdminCall, request: PruneStateRequest): Promise<PruneStateResponse> {
  const what = `pruning of coordinator partition ${request.partition}`
  return call.retry(what, async () => {
    const leader = (await findLeaders(call, request))[request.partition] ?? -1
    if (leader < 0) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, what)
    const response = await call.sendToBroker(leader, PruneStateApi, request, PAGE_TIMEOUT_MS)
    checkResponse(response, what)
    return response
  })
}

async function findLeaders(call: AdminCall, request: PruneStateRequest): Promise<readonly number[]> {
  const response = await call.sendToAny(PruneStateApi, { ...request, partition: -1, dryRun: true, only: null })
  checkResponse(response, 'pruning')
  return response.leaders
}
