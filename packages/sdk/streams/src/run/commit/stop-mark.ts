// A worker that an error stops leaves a stop mark in a committed offset, as a consumer does. The console and `doctor`
// then report the application as stopped until the task commits again.
import type { NewOffset } from '@millrace/client'
import { describeFailure, sleep, withStopMark } from '@millrace/client/internal'
import { StepError } from '../../task/step-error.ts'
import type { TaskDeps } from '../tasks/task-deps.ts'
import type { Outputs } from './outputs.ts'

/** How long the mark may delay the end of a worker. */
const MARK_MS = 5_000

/** The offsets that one task alone commits. */
export interface OwnOffsets {
  readonly owns: (offset: NewOffset) => boolean
  /** The task's first commit, which holds the mark if the task has committed nothing. */
  readonly start: readonly NewOffset[]
}

/**
 * Commits one of a task's offsets again, with the mark. It begins like a start of the task, which settles a commit that
 * was under way, so the offset that it reads is the last one. Closes `outputs`, and never rejects.
 */
export async function markStop(
  { world, client, topology }: Pick<TaskDeps, 'world' | 'client' | 'topology'>,
  { outputs, own, error }: { readonly outputs: Outputs; readonly own: OwnOffsets; readonly error: Error },
): Promise<void> {
  const over = new AbortController()
  const { signal } = over
  const mark = async (): Promise<void> => {
    await outputs.begin()
    // A list of all offsets would leave out a topic that the user may not see, and `start` would then rewind the task.
    const partitions = own.start.map(({ topic, partition }) => ({ topic, partition }))
    const wanted = partitions.length > 0 ? { partitions, signal } : { signal }
    const stored = (await client.admin.groups.offsets(topology.name, wanted)).filter(own.owns)
    const offsets = withMark(stored.length > 0 ? stored : own.start, error, world.wallMs())
    if (offsets.length > 0 && !signal.aborted) await outputs.commit({ records: [], changes: [], offsets })
  }
  await Promise.race([mark().catch(() => undefined), sleep(world, MARK_MS, signal)])
  over.abort()
  await outputs.close({ timeoutMs: 0 })
}

/** A mark can name only a record of its own partition. A task of a merged input also reads those of other tasks. */
function withMark(offsets: readonly NewOffset[], thrown: Error, atMs: number): readonly NewOffset[] {
  const { error, records } = describeFailure(thrown, thrown instanceof StepError ? thrown.input : null)
  const failed = offsets.find(({ topic, partition }) => topic === records?.topic && partition === records.partition)
  const span = failed && records ? { first: records.offset, last: records.offset } : null
  return offsets.map((commit) => {
    const { topic, partition, offset, metadata = '' } = commit
    const isMarked = commit === (failed ?? offsets[0])
    return {
      topic,
      partition,
      offset,
      metadata: isMarked ? withStopMark(metadata, { atMs, error, offsets: span }) : metadata,
    }
  })
}
