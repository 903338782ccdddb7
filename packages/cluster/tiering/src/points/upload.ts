import { LIMITS, type Uuid } from '@millrace/base'
import type { BrokerCall, CutCalls, LogRange } from './calls.ts'
import type { Extent } from './format.ts'
import type { PointWriter } from './writer.ts'

const RANGES_PER_PACK = 2000

/** One broker's uploads for one restore point. */
export interface PackUpload {
  readonly call: BrokerCall<CutCalls>
  readonly writer: PointWriter
  readonly brokerId: number
  readonly cut: Uuid
  /** Called before each range is uploaded. Throws if this restore point must be abandoned. */
  check(next: LogRange): void
  /** Called when an extent has been stored, with its size in bytes and in offsets. */
  stored(bytes: number, offsets: number): void
}

/**
 * Makes a broker fill packs one at a time and upload several concurrently. The promise settles only once no upload is
 * in flight.
 */
export async function uploadRanges(upload: PackUpload, planned: readonly LogRange[]): Promise<void> {
  const { call, writer, brokerId, cut } = upload
  const rest = [...planned]
  const stores: Promise<void>[] = []
  try {
    while (rest[0] !== undefined) {
      upload.check(rest[0])
      const { pack, key } = writer.newPack()
      const ranges = rest.slice(0, RANGES_PER_PACK)
      const extents = await call(brokerId, 'fill', { cut, pack, ranges })
      const last = { ...(ranges[extents.length - 1] as LogRange), from: (extents.at(-1) as Extent).endOffset }
      rest.splice(0, extents.length, ...(last.from < last.below ? [last] : []))
      const store = call(brokerId, 'store', { cut, pack, key }).then(() => record(upload, ranges, extents))
      // Prevent an unhandled rejection. The error is thrown later, when this upload is awaited.
      store.catch(() => undefined)
      if (stores.push(store) >= LIMITS.uploads) await stores.shift()
    }
    await Promise.all(stores)
  } finally {
    await Promise.allSettled(stores)
  }
}

function record(upload: PackUpload, ranges: readonly LogRange[], extents: readonly Extent[]): void {
  for (const [at, extent] of extents.entries()) {
    const range = ranges[at] as LogRange
    upload.writer.add(range, extent)
    upload.stored(extent.bytes, extent.endOffset - range.from)
  }
}
