import type { Clock, IoError, ObjectPage } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { parseTopicPrefix, type TieredTopic, topicPrefix, TOPICS_PREFIX } from '../format/keys.ts'
import { abortUploads, removeListed, type SweepCounters } from './sweeper.ts'
import { perform, type Job, type Task } from './task.ts'

/** The schedule of a periodic job on topic prefixes. */
export interface JobSchedule {
  readonly clock: Pick<Clock, 'monotonicUs'>
  readonly intervalUs: number
}

/**
 * Empties the prefix of a deleted topic. Writes may still be in flight, so the topic counts as purged only when a later
 * sweep finds nothing.
 */
export function purgeJob(topic: TieredTopic, schedule: JobSchedule, counters: SweepCounters): Job {
  const prefix = topicPrefix(topic)
  let isFirst = true
  return periodicJob('remove a deleted topic from remote storage', schedule, function* () {
    const removed = yield* removeListed(prefix, () => true, counters)
    const denial = yield* abortUploads(prefix, 0)
    if (denial !== null) return denial
    counters.sweeps++
    if (removed === 0 && !isFirst) yield* perform({ kind: 'purged', topicId: topic.topicId })
    isFirst = false
    return null
  })
}

/**
 * Removes objects that were written after their topic was purged. Prefixes of topics that are not in the metadata are
 * reported, but kept.
 */
export function orphanScanJob(
  schedule: JobSchedule,
  image: Pick<ClusterImage, 'topics' | 'deletedTieredTopics' | 'purgedTieredTopics'>,
  { counters, report }: { counters: SweepCounters; report: (prefixes: readonly string[]) => void },
): Job {
  return periodicJob('list the topics in remote storage', schedule, function* () {
    let cursor: string | null = null
    do {
      const page: ObjectPage = yield* perform({
        kind: 'list',
        query: { prefix: TOPICS_PREFIX, delimited: true, cursor },
      })
      const unknown: string[] = []
      for (const prefix of page.commonPrefixes) {
        const topicId = parseTopicPrefix(prefix)?.topicId ?? ''
        if (image.topics.has(topicId) || image.deletedTieredTopics.has(topicId)) continue
        if (image.purgedTieredTopics.has(topicId)) yield* removeListed(prefix, () => true, counters)
        else unknown.push(prefix)
      }
      if (unknown.length > 0) report(unknown)
      cursor = page.cursor
    } while (cursor !== null)
    return null
  })
}

/**
 * Creates a job that runs at a fixed interval. If the task returns an error, it is reported but not retried before the
 * next interval.
 */
function periodicJob(action: string, { clock, intervalUs }: JobSchedule, task: () => Task<IoError | null>): Job {
  let atUs = clock.monotonicUs()
  return {
    action,
    due: () => (clock.monotonicUs() >= atUs ? 'topicCleanup' : null),
    *run() {
      const error = yield* task()
      atUs = clock.monotonicUs() + intervalUs
      if (error !== null) throw error
    },
  }
}
