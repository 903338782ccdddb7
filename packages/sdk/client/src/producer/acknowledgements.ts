import { Fifo } from '@millrace/base'
import type { ClientWorld } from '../world.ts'

/** Batches that occupy this much of the producer's buffer are reported in one turn of the event loop. */
const TURN_BYTES = 65_536

/**
 * Reports written batches to the application, in the order of their responses.
 *
 * Applications often send new records when earlier ones are acknowledged. If all of a large response were reported at
 * once, nothing would be sent until the application had dealt with all of it, and the client and the broker would take
 * turns being idle. So a large response is reported over several turns, and batches are sent before each of them.
 */
export class Acknowledgements {
  private readonly world: Pick<ClientWorld, 'afterReading'>
  private readonly scheduleSending: () => void
  private readonly waiting = new Fifo<{ readonly bytes: number; readonly report: () => void }>()
  private bytes = 0
  private isScheduled = false

  constructor(world: Acknowledgements['world'], scheduleSending: () => void) {
    this.world = world
    this.scheduleSending = scheduleSending
  }

  add(bytes: number, report: () => void): void {
    this.waiting.push({ bytes, report })
    this.bytes += bytes
  }

  /** Called after the batches of a response were added. Reports them at once if they are small. */
  responded(): void {
    if (this.isScheduled) return
    if (this.bytes < TURN_BYTES) return this.reportAll()
    this.scheduleSending()
    this.scheduleTurn()
  }

  reportAll(): void {
    this.reportUntil(0)
  }

  private scheduleTurn(): void {
    this.isScheduled = true
    this.world.afterReading(() => {
      this.isScheduled = false
      this.scheduleSending()
      this.reportUntil(this.bytes - TURN_BYTES)
      if (this.waiting.length > 0) this.scheduleTurn()
    })
  }

  private reportUntil(restBytes: number): void {
    while (this.waiting.length > 0 && this.bytes > restBytes) {
      const { bytes, report } = this.waiting.shift() as NonNullable<typeof this.waiting.first>
      this.bytes -= bytes
      report()
    }
  }
}
