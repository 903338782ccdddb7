/**
 * The source of a topic that `millrace migrate` copied from another cluster. The copy has the same offsets, but a new
 * topic ID.
 */
export interface TopicOrigin {
  readonly topicId: string
  readonly isPromoted: boolean
  /**
   * Each partition's end offset when the topic was promoted, that is, when it stopped mirroring its source. Only the
   * records before that offset are copies of the source's records. An entry is null or missing if the offset is
   * unknown.
   */
  readonly endOffsets: readonly (number | null)[]
}

/** Reads a topic's origin from its settings. Returns null if the topic was not migrated. */
export function topicOrigin(settings: ReadonlyMap<string, string | null>): TopicOrigin | null {
  const setting = (name: string): string => settings.get(name)?.trim() ?? ''
  const [topicId = ''] = setting('mirror.source').split(':')
  if (topicId === '') return null
  const ends = setting('mirror.promoted.offsets').split(',')
  return {
    topicId,
    isPromoted: setting('mirror.promoted').toLowerCase() === 'true',
    endOffsets: ends.map((end) => (end === '' ? null : Number(end))),
  }
}
