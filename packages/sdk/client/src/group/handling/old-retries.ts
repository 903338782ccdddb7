import { ErrorCode } from '@millrace/base'
import { Admin } from '../../admin/admin.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { NewOffset } from '../../cluster/committed-offsets.ts'
import { KafkaError } from '../../errors.ts'
import { retryTopic } from '../../records/group-topics.ts'
import { withRetries } from '../../retry.ts'
import { rethrowNeeding } from '../../security/authorization-error.ts'

export interface GroupDeps {
  readonly cluster: Cluster
  readonly group: string
  /** Aborts the preparation. */
  readonly signal: AbortSignal
  /** Whether the group is a share group. */
  readonly isQueue?: boolean
}

/** The errors with which a coordinator refuses to change the offsets of a group that has members. */
const HAS_MEMBERS: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NON_EMPTY_GROUP])

/**
 * Starts a group without any offset at the end of its retry topic. The retries there belong to a deleted group of the
 * same name, or their original records were never committed and are read again. Call it before the member joins.
 */
export async function skipOldRetries({ cluster, group, signal, isQueue }: GroupDeps): Promise<void> {
  const admin = new Admin(cluster)
  const groups = isQueue === true ? admin.shareGroups : admin.groups
  const topic = retryTopic(group)
  const isNew = async (): Promise<boolean> => (await groups.offsets(group, { signal })).length === 0
  const findEnds = async (): Promise<readonly NewOffset[]> =>
    (await admin.topicOffsets(topic, 'latest', { signal })).flatMap((offset, partition) => {
      if (offset === null) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${topic} partition ${partition}`)
      return offset === 0 ? [] : [{ topic, partition, offset }]
    })
  const skip = async (): Promise<void> => {
    if (!(await isNew())) return
    const ends = await findEnds()
    // Check again, because another member may have scheduled a retry and committed its original record meanwhile.
    if (ends.length > 0 && (await isNew())) await groups.alterOffsets(group, ends, { signal })
  }
  try {
    await withRetries(`topic ${topic}`, cluster.retryPolicy(signal), skip).catch(rethrowNeeding('read'))
  } catch (error) {
    // The member that joined first has done this already.
    if (!(error instanceof KafkaError && HAS_MEMBERS.has(error.code))) throw error
  } finally {
    admin.close()
  }
}
