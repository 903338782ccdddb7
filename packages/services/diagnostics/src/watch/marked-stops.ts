import { toChunks } from '@millrace/base'
import type { Admin } from '@millrace/client'
import type { Finding } from '../finding.ts'
import { diagnoseStopMarks } from '../judge/stopped-groups.ts'
import { partialResults } from './refresh-context.ts'
import { readSubscription, stillRead, type Subscription } from './subscriptions.ts'

const GROUPS_PER_REQUEST = 200

/**
 * Reads the failures that members have recorded with their offsets, by group. Groups that cannot be read are left out.
 */
export async function readMarkedStops(
  admin: Admin,
  names?: ReadonlySet<string>,
): Promise<ReadonlyMap<string, Finding>> {
  const listed = (await admin.groups.list()).filter(
    ({ groupId, type }) => type !== 'share' && (names?.has(groupId) ?? true),
  )
  const found = new Map<string, Finding>()
  for (const chunk of toChunks(listed, GROUPS_PER_REQUEST)) {
    const offsets = await partialResults(
      admin.groups.offsetsOfAll(chunk.map(({ groupId }) => groupId)),
      () => undefined,
    )
    for (const [at, { groupId: group, state }] of chunk.entries()) {
      const diagnose = (subscription: Subscription): Finding | null =>
        diagnoseStopMarks({ group, members: state === 'Empty' ? 0 : null }, stillRead(offsets[at] ?? [], subscription))
      const marked = diagnose(null)
      const finding = marked !== null && state === 'Stable' ? diagnose(await readSubscription(admin, group)) : marked
      if (finding !== null) found.set(group, finding)
    }
  }
  return found
}
