import { baseOffset, leaderEpoch, NONE, splitBatches } from '@millrace/records'
import type { Donor } from '@millrace/storage'
import type { ReadReplica, RemoteReads } from '../tiering/remote-reads.ts'

/** The bucket does not record compaction, so its batches must fit as those of a log that was never compacted. */
const UNCOMPACTED = { cleanedEnd: 0, compactedEnd: 0, purgedEnd: 0, hasMarkers: true }

/** Serves a repair from the uploaded segments. The other replicas may have deleted those records, or never had them. */
export function bucketDonor(remote: RemoteReads, replica: ReadReplica): Donor {
  return ({ from, below }, done) => {
    if (from < replica.logStart || from >= (replica.tierHead?.endOffset ?? 0)) return done(null)
    remote.reader.readBlock(remote.remoteLog(replica), from, (error, slice) => {
      if (error !== null) return done(null)
      // A batch without a leader epoch stands for offsets that the bucket lacks.
      const batches = slice.parts
        .flatMap(splitBatches)
        .filter((batch) => baseOffset(batch, 0) < below && leaderEpoch(batch, 0) !== NONE)
      done(batches.length === 0 ? null : { ...UNCOMPACTED, batches: Buffer.concat(batches) })
    })
  }
}
