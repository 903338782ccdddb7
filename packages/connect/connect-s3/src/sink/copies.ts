import { COPIED_FROM, COPIED_TO, headerText, type SinkRecord } from '@millrace/connect'

/**
 * Whether the S3 source has read this record from below `directory`, which is a URL that ends with the delimiter
 * `slash`. Stream processors pass headers on, so the record must also be in the topic that the source wrote it to.
 */
export function isCopy({ headers, topic, source }: SinkRecord, directory: string, slash: string): boolean {
  // Earlier headers were stored with the record, and restored along with it.
  const from = headers.findLast(({ key }) => key === COPIED_FROM)
  if (from === undefined) return false
  const location = headerText(from) ?? ''
  if (!location.startsWith(directory)) return false
  const to = headers.slice(headers.indexOf(from)).find(({ key }) => key === COPIED_TO)
  if (to !== undefined) return headerText(to) === source.topic
  return [source.topic, topic].some((name) => location.startsWith(directory + name + slash))
}
