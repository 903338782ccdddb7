import { baseOffset, isControl, isTransactional, nextOffset, producerId, readControl } from '@millrace/records'
import { latestOf, recordsOf, type Seen } from './compaction-fixture.ts'

/** A batch that was appended. */
export interface Written {
  readonly base: number
  readonly end: number
  /** The producer ID, or -1 for none. */
  readonly producer: number
  readonly kind: 'plain' | 'transactional' | 'commit' | 'abort'
  readonly records: readonly Seen[]
}

export function writtenOf(batch: Uint8Array): Written {
  const kind = isControl(batch, 0) ? readControl(batch, 0).type : isTransactional(batch, 0) ? 'transactional' : 'plain'
  return {
    base: baseOffset(batch, 0),
    end: nextOffset(batch, 0),
    producer: producerId(batch, 0),
    kind: kind as Written['kind'],
    records: isControl(batch, 0) ? [] : recordsOf([batch]),
  }
}

/** Everything that was appended to a log and not truncated, as if nothing had ever been removed. */
export class History {
  readonly batches: readonly Written[]

  constructor(batches: readonly Written[] = []) {
    this.batches = batches
  }

  get records(): readonly Seen[] {
    return this.batches.flatMap(({ records }) => records)
  }

  with(batch: Written): History {
    return new History([...this.batches, batch])
  }

  /** Returns the history truncated to the offset `end`. */
  below(end: number): History {
    return new History(this.batches.filter((batch) => batch.end <= end))
  }

  /** Returns the latest value of each key among the committed records in `[from, below)`. */
  latest(from: number, below: number): Map<string, string> {
    const ends = new Map<number, string>()
    const committed: Seen[] = []
    for (const { producer, kind, records } of this.batches.toReversed()) {
      if (kind === 'commit' || kind === 'abort') ends.set(producer, kind)
      if (kind === 'plain' || ends.get(producer) === 'commit') committed.push(...records.toReversed())
    }
    return latestOf(committed.reverse().filter(({ offset }) => offset >= from && offset < below))
  }

  /** The last offset of each producer's last batch with records. */
  lastBatches(): Map<number, number> {
    return new Map(
      this.batches
        .filter(({ producer, records }) => producer >= 0 && records.length > 0)
        .map(({ producer, end }) => [producer, end - 1]),
    )
  }
}
