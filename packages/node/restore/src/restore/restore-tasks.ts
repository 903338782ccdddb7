import { pluralize, MillraceError, sizeText, type Timer, type Uuid, ZERO_UUID } from '@millrace/base'
import { array, bool, int32, int64, message, nullableString, string, type TypeOf, uuid } from '@millrace/codec'
import { api } from '@millrace/protocol'
import { Bucket, type RestorePoint, type SavedLog } from '@millrace/tiering'
import { logName, tailBytes, totalBytes } from './restore-points.ts'
import { type RestoreTask, RestoreWorker, taskLogs } from './restore-worker.ts'
import type { TieringNode } from '../backup/snapshots.ts'

const COMMON = { key: 10_020, versions: [0, 0], flexible: 0 } as const
const Request = message({
  ...COMMON,
  name: 'RestoreTaskRequest',
  fields: { attempt: uuid, kind: string, point: string, sourceId: uuid, targetId: uuid, allowMissing: bool },
})
const Response = message({
  ...COMMON,
  name: 'RestoreTaskResponse',
  fields: { done: array(int32), bytes: int64, steps: int64, damage: array(string), failure: nullableString },
})
/** Asks a broker to continue its part of a restore task. The response is its `WorkerStatus`. */
const RestoreTaskApi = api(Request, Response)

const POLL_MS = 50
/** A worker stops if it has not been polled for this long. */
const ABANDONED_US = 30_000_000
const STALLED_SECONDS = 180

/** Runs this broker's share of each restore: the work for the partitions that it leads. */
export class RestoreWorkers {
  private readonly node: TieringNode
  private readonly running = new Map<string, { readonly worker: RestoreWorker; readonly expiry: Timer }>()
  private isStopped = false

  constructor(node: TieringNode) {
    this.node = node
    node.broker.requests.serve(RestoreTaskApi, (request, respond) => {
      if (!this.isStopped) respond(this.renew(request as RestoreTask & { attempt: Uuid }).poll())
    })
  }

  stop(): void {
    this.isStopped = true
    for (const id of this.running.keys()) this.remove(id)
  }

  private renew(task: RestoreTask & { readonly attempt: Uuid }): RestoreWorker {
    const { context } = this.node.broker
    const id = `${task.attempt} ${task.kind} ${task.targetId}`
    const known = this.running.get(id)
    known?.expiry.cancel()
    const worker =
      known?.worker ?? new RestoreWorker(this.node, new Bucket(this.node.tiering.store, context.world), task)
    this.running.set(id, { worker, expiry: context.world.timers.after(ABANDONED_US, () => this.remove(id)) })
    return worker
  }

  private remove(id: string): void {
    this.running.get(id)?.expiry.cancel()
    this.running.get(id)?.worker.stop()
    this.running.delete(id)
  }
}

/** The context of one restore attempt, on the broker that received the request. */
export interface RestoreContext {
  readonly node: TieringNode
  /** Closing this bucket cancels the attempt. */
  readonly bucket: Bucket
  readonly attempt: Uuid
  readonly progress: (text: string) => void
}

/**
 * Runs a task on the leaders of all partitions. Resolves with descriptions of any damaged data that the leaders had to
 * skip.
 */
export async function runTask(
  context: RestoreContext,
  point: RestorePoint,
  task: RestoreTask,
): Promise<readonly string[]> {
  const { world, image } = context.node.broker.context
  const logs = taskLogs(point, task)
  const total = task.kind === 'copy' ? totalBytes(logs) : logs.reduce((sum, log) => sum + tailBytes(log), 0)
  const damage = new Set<string>()
  let last = { state: '', atUs: 0 }
  for (;;) {
    const statuses = await pollWorkers(context, task)
    for (const text of statuses.flatMap((status) => status.damage)) damage.add(text)
    const done = new Set(statuses.flatMap((status) => status.done))
    if (task.targetId !== ZERO_UUID && !image.topics.has(task.targetId)) throw failure('The new topic was deleted.')
    if (done.size === logs.length) return [...damage]
    const sum = (field: 'bytes' | 'steps'): number => statuses.reduce((all, status) => all + status[field], 0)
    const partitions = `${done.size} of ${pluralize(logs.length, 'partition')}`
    context.progress(
      task.kind === 'fence'
        ? `ending the transactions and group memberships of the lost cluster: ${partitions}`
        : `loading records: ${sizeText(Math.min(sum('bytes'), total))} of ${sizeText(total)}`,
    )
    const now = { state: `${done.size} ${sum('steps')}`, atUs: world.clock.monotonicUs() }
    if (now.state !== last.state) last = now
    if (now.atUs - last.atUs > STALLED_SECONDS * 1e6) {
      const name = logName(point, logs.find((_, at) => !done.has(at)) as SavedLog)
      throw failure(
        `${name} has made no progress for ${STALLED_SECONDS} s. Check that all brokers are running, reach the bucket and have free disk space.`,
      )
    }
    await context.bucket.sleep(POLL_MS + logs.length / 100)
  }
}

/** Polls the brokers' workers. Unresponsive brokers are omitted, since their partitions will get new leaders. */
async function pollWorkers(
  { node: { broker }, attempt }: RestoreContext,
  task: RestoreTask,
): Promise<TypeOf<typeof Response>[]> {
  const active = [...broker.context.image.brokers.values()].filter(({ fenced }) => !fenced)
  const polls = active.map(async ({ id }) => {
    const status = await new Promise<TypeOf<typeof Response> | null>((resolve) =>
      broker.requests.send(id, RestoreTaskApi, { ...task, attempt }, resolve),
    )
    if (status !== null && status.failure !== null) throw failure(`Broker ${id}: ${status.failure}`)
    return status ?? []
  })
  return (await Promise.all(polls)).flat()
}

function failure(text: string): MillraceError {
  return new MillraceError('IO_FAILED', text)
}
