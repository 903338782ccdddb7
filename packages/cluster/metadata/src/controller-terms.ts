// Each active controller records its term under a random ID. The rows survive snapshots, so they show whether a
// broker's metadata is part of this log's history even when the entries are gone. The term alone would not do, because
// controllers that were restored from a backup use the lost terms again.
import { randomUuid, type Random } from '@millrace/base'
import type { ClusterImage } from './image/image.ts'
import { type MetadataRecord, rowRecord } from './records/records.ts'
import type { TableRows } from './records/table-records.ts'

/** A running broker that has missed more elections than this has to restart. */
const KEPT_TERMS = 1000

type Image = Pick<ClusterImage, 'table'>

/** Returns the records with which a controller begins its term. */
export function termRecords(image: Image, row: TableRows['controllerTerm'], random: Random): MetadataRecord[] {
  const forgotten = [...image.table('controllerTerm').keys()].slice(0, 1 - KEPT_TERMS)
  return [
    ...forgotten.map((id) => rowRecord('controllerTerm', id, null)),
    rowRecord('controllerTerm', randomUuid(random), row),
  ]
}

/** Returns the ID of the latest recorded term, or null if there is none. */
export function latestTermId(image: Image): string | null {
  return [...image.table('controllerTerm').keys()].at(-1) ?? null
}

/** Whether a broker's position is in a term that this log lacks, or beyond the end that its term has in this log. */
export function isOutsideTerms(
  image: Image,
  position: { index: number; term: number; termId: string | null },
): boolean {
  const terms = image.table('controllerTerm')
  if (position.termId !== null && !terms.has(position.termId)) return true
  return [...terms.values()].some(({ term, index }) => term > position.term && index <= position.index)
}
