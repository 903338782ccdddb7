import { ErrorCode, type Uuid } from '@millrace/base'
import type { ShareStateRound } from '@millrace/groups'
import type { ShareStates } from '../../share/types.ts'

/** Applies a round of changes to the delivery state of a share group. `done` gets an error for each topic with a change that failed. */
export function applyRound(
  states: ShareStates,
  { groupId, changes }: ShareStateRound,
  done: (failed: ReadonlyMap<Uuid, ErrorCode>) => void,
): void {
  const failed = new Map<Uuid, ErrorCode>()
  let open = changes.length + 1
  const countDown = (): void => {
    if (--open === 0) done(failed)
  }
  for (const { action, topicId, partition, startOffset } of changes) {
    const key = { groupId, topicId, partition }
    const ended = (error: ErrorCode): void => {
      if (error !== ErrorCode.NONE) failed.set(topicId, error)
      countDown()
    }
    if (action === 'delete') states.delete(key, ended)
    else states[action](key, startOffset, ended)
  }
  countDown()
}
