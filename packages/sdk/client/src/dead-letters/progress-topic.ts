/** Appended to the name of a dead letter topic, it names the topic that records which dead letters were sent back. */
export const PROGRESS_SUFFIX = '.sent-back'

/** The dead letter topic of a progress topic. Other names are returned as they are. */
export function withoutProgressSuffix(topic: string): string {
  return topic.endsWith(PROGRESS_SUFFIX) ? topic.slice(0, -PROGRESS_SUFFIX.length) : topic
}
