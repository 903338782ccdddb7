import type { Clock, IoError, ObjectPage } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { parseTopicFolder, type TieredTopic, topicFolder, TOPICS_FOLDER } from '../format/keys.ts'
import { abortUploads, removeListed, type SweepCounters } from './sweeper.ts'
import { ask, type Duty, type Task } from './task.ts'

/** When a duty for the folders of topics repeats. */
export interface Repetition {
  readonly clock: Pick<Clock, 'monotonicUs'>
  readonly intervalUs: number
}

/** Empties the folder of a deleted topic at once. Writes may still be on their way, so it is purged only if a later sweep finds nothing. */
export function purgeDuty(topic: TieredTopic, repetition: Repetition, counters: SweepCounters): Duty {
  const prefix = topicFolder(topic)
  let isFirst = true
  return repeated('remove a deleted topic from remote storage', repetition, function* () {
    const removed = yield* removeListed(prefix, () => true, counters)
    const denial = yield* abortUploads(prefix, 0)
    if (denial !== null) return denial
    counters.sweeps++
    if (removed === 0 && !isFirst) yield* ask({ kind: 'purged', topicId: topic.topicId })
    isFirst = false
    return null
  })
}

/** Removes what was written for a topic after its purge, and reports the folders of topics that the metadata does not know. Those are kept. */
export function surveyDuty(
  repetition: Repetition,
  image: Pick<ClusterImage, 'topics' | 'deletedTieredTopics' | 'purgedTieredTopics'>,
  { counters, report }: { counters: SweepCounters; report: (folders: readonly string[]) => void },
): Duty {
  return repeated('list the topics in remote storage', repetition, function* () {
    let cursor: string | null = null
    do {
      const page: ObjectPage = yield* ask({ kind: 'list', query: { prefix: TOPICS_FOLDER, folders: true, cursor } })
      const unknown: string[] = []
      for (const folder of page.folders) {
        const topicId = parseTopicFolder(folder)?.topicId ?? ''
        if (image.topics.has(topicId) || image.deletedTieredTopics.has(topicId)) continue
        if (image.purgedTieredTopics.has(topicId)) yield* removeListed(folder, () => true, counters)
        else unknown.push(folder)
      }
      if (unknown.length > 0) report(unknown)
      cursor = page.cursor
    } while (cursor !== null)
    return null
  })
}

/** An error that the task returns is reported, and not retried before the next interval. */
function repeated(action: string, { clock, intervalUs }: Repetition, task: () => Task<IoError | null>): Duty {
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
