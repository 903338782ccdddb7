import { brokerConfigValue, effectiveTopicConfig, parseBoolean, type Properties } from '@millrace/settings'
import { DEAD_LETTER_TOPIC, DEAD_LETTERS_LEVEL, shareVersion } from '../records/features.ts'
import type { ClusterImage } from '../image/image.ts'

const PREFIX = 'errors.deadletterqueue.topic.name.prefix'
const AUTO_CREATE = 'errors.deadletterqueue.auto.create.topics.enable'
const ENABLED = 'errors.deadletterqueue.group.enable'

/**
 * Returns the reason why share groups cannot write dead letters to a topic. Returns null if the topic is usable or can
 * be auto-created. A topic must opt in to receiving dead letters, because brokers write them without checking ACLs.
 */
export function deadLetterTopicProblem(
  image: ClusterImage,
  brokerProperties: Properties,
  topic: string,
): string | null {
  if (shareVersion(image) < DEAD_LETTERS_LEVEL)
    return `dead letters of share groups require share.version=${DEAD_LETTERS_LEVEL}; enable it with "millrace cluster features share.version=${DEAD_LETTERS_LEVEL}" or admin.features.update()`
  const prefix = brokerConfigValue(brokerProperties, PREFIX)
  if (!topic.startsWith(prefix))
    return `the name of a dead letter topic must begin with "${prefix}" (${PREFIX} of the broker)`
  if (image.topicByName(topic) === null)
    return parseBoolean(brokerConfigValue(brokerProperties, AUTO_CREATE))
      ? null
      : `topic "${topic}" does not exist; create it with ${ENABLED}=true`
  const settings = image.configs({ kind: 'topic', name: topic })
  if (!parseBoolean(settings.get(ENABLED) ?? 'false'))
    return `topic "${topic}" does not accept dead letters; set ${ENABLED}=true on it`
  return effectiveTopicConfig(settings, brokerProperties).cleanupPolicy.includes('compact')
    ? `topic "${topic}" is compacted, which would delete dead letters; set cleanup.policy=delete on it`
    : null
}

/**
 * Validates a group's new dead letter topic. An unchanged value is not checked, so that it never blocks other changes.
 */
export function newDeadLetterTopicProblem(
  image: ClusterImage,
  brokerProperties: Properties,
  group: { readonly name: string; readonly settings: Properties },
): string | null {
  const topicOf = (settings: Properties): string => (settings.get(DEAD_LETTER_TOPIC) ?? '').trim()
  const topic = topicOf(group.settings)
  if (topic === '' || topic === topicOf(image.configs({ kind: 'group', name: group.name }))) return null
  const problem = deadLetterTopicProblem(image, brokerProperties, topic)
  return problem === null ? null : `${DEAD_LETTER_TOPIC}=${topic}: ${problem}`
}
