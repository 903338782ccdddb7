/** The topic of another cluster that `millrace migrate` has copied. The copy has the same offsets, but a new topic ID. */
export interface TopicOrigin {
  readonly topicId: string
  readonly isPromoted: boolean
  /** By partition, where the copied records ended at the promotion. Later offsets hold other records than in the origin. Null or missing if unknown. */
  readonly endOffsets: readonly (number | null)[]
}

/** The origin of a topic with these settings; null if it is no copy. */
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
