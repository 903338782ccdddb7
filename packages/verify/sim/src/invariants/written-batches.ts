import { batchText } from './batch-list.ts'
import { assertInvariant } from './assert-invariant.ts'
import type { ReplicaWatch } from './replica-watch.ts'

/** All batches that any replica of a partition ever wrote. */
export class WrittenBatches {
  /** Epoch and CRC, by base offset. */
  private readonly batches = new Map<number, { readonly epoch: number; readonly crc: number }[]>()

  has(base: number, crc: number | undefined): boolean {
    return this.batches.get(base)?.some((batch) => batch.crc === crc) === true
  }

  /** Checks the batches that a replica has written since the last check, and returns their number. */
  check(watch: ReplicaWatch): number {
    const { mirror } = watch
    const { list, logStart } = mirror
    for (let at = watch.checked; at < list.length; at++) {
      const { base, epoch, crc } = list.at(at)
      if (at > 0) {
        const before = list.at(at - 1)
        const follows = base === before.next && epoch >= before.epoch
        assertInvariant(
          follows || mirror.damaged,
          'OffsetsDense',
          () => `${watch.name} has ${batchText(list, at)} after ${batchText(list, at - 1)}`,
        )
      }
      // A damaged disk may contain batches that were never written there.
      if (base >= logStart && !mirror.damaged) this.checkSingleWriter(watch, { base, epoch, crc })
    }
    const count = list.length - watch.checked
    watch.checked = list.length
    return count
  }

  /**
   * Checks that all logs with the same leader epoch at an offset have the same batch there. This must hold because each
   * epoch has one leader, which writes each offset once.
   */
  private checkSingleWriter(
    watch: ReplicaWatch,
    { base, epoch, crc }: { base: number; epoch: number; crc: number },
  ): void {
    const known = this.batches.get(base)
    if (known === undefined) return void this.batches.set(base, [{ epoch, crc }])
    const other = known.find((batch) => batch.epoch === epoch)
    if (other === undefined) known.push({ epoch, crc })
    else
      assertInvariant(
        other.crc === crc,
        'EpochHasOneWriter',
        () =>
          `${watch.name} has a batch with CRC ${crc.toString(16)} at offset ${base} in epoch ${epoch}, but another replica has CRC ${other.crc.toString(16)} there`,
      )
  }
}
