// CDC sources write a primary key change as a tombstone and a new row, marked by headers. The new row may lack large
// values that only the old document has. So the sink writes the new document first, and then deletes the old one.
import { isNewKeyHalf, isOldKeyHalf, isTombstone, parseExactly, type SinkRecord } from '@millrace/connect'
import { type Change, documentPath } from './changes.ts'
import { documentId } from './document.ts'

/** Whether the record deletes the document of a row's old key. */
export function deletesOldKey(record: SinkRecord): boolean {
  return isTombstone(record) && isOldKeyHalf(record)
}

/**
 * Pairs up the two halves of each primary key change: the delete of the old document and the write of the new one. If
 * the new row lacks values, the write's `origins` field lists the documents to copy them from, and the delete is moved
 * after the write. Each input change must cover exactly one record.
 *
 * `ordered` lists the single-partition topics. In other topics, updates to the old document may still be on their way,
 * so values are copied from it only if its delete is among `changes`.
 */
export function joinKeyChanges(changes: readonly Change[], ordered: ReadonlySet<string>): readonly Change[] {
  const byDocument = Map.groupBy(changes.entries(), ([, change]) => documentPath(change))
  const slots = changes.map((change) => [change])
  for (const [at, change] of changes.entries()) {
    const {
      target,
      id,
      kept,
      records: [record],
    } = change
    if (id === null || kept.length === 0 || record === undefined || !isNewKeyHalf(record)) continue
    const oldId = readOldId(record)
    const ofOld = oldId === null ? [] : (byDocument.get(documentPath({ target, id: oldId })) ?? [])
    const isHalf = (entry: readonly [number, Change] | undefined): boolean =>
      entry?.[1].records.every(deletesOldKey) === true
    const earlier = ofOld.filter(([index]) => index < at)
    const deletes = earlier.slice(earlier.findLastIndex((entry) => !isHalf(entry)) + 1)
    let origins = [id]
    // Choose which document to try first for the missing values:
    // - If `changes` includes the old document's delete, try the new ID. The sink receives deletes, so a document with
    //   that ID can only come from an earlier delivery of this change.
    // - Otherwise try the old ID, because a document with the new ID may be left over from a deleted row.
    if (oldId !== null && (deletes.length > 0 || isHalf(ofOld[earlier.length]))) origins = [id, oldId]
    else if (oldId !== null && ordered.has(record.source.topic)) origins = [oldId, id]
    slots[at] = [{ ...change, origins }, ...deletes.flatMap(([index]) => slots[index]?.splice(0) ?? [])]
  }
  return slots.flat()
}

/** Reads the old document ID from the header of a key change. Returns null if the header has no usable key. */
function readOldId({ headers }: SinkRecord): string | null {
  const key = headers.findLast((header) => header.key === '__debezium.oldkey')?.value
  try {
    // Parse the key if it is still JSON text. The default header converter does not parse keys with very large numbers.
    return documentId(typeof key === 'string' && key.startsWith('{') ? parseExactly(key) : key)
  } catch {
    return null
  }
}

export function lostFieldsError({ target, id, kept }: Change): Error {
  return new Error(
    `Document ${id} of ${target.name} was written without ${kept.join(', ')}: the key of its row has changed, and the old document was not available. Read the row again with an incremental snapshot. To prevent this, use a topic with one partition, or REPLICA IDENTITY FULL at the source.`,
  )
}
