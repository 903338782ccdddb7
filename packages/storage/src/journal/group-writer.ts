import { type Clock, type Done, MAX_BLOCKING_BYTES } from '@millrace/base'
import type { JournalWrites } from '../types.ts'
import type { GroupPlace } from './files.ts'
import type { Group } from './group.ts'
import { LoopPolicy } from './loop-policy.ts'

/** Pads groups, and extends files. */
const ZEROS = new Uint8Array(1024 * 1024)

/** Writes groups to their places: on the event loop while the disk is fast, otherwise on the thread pool. The bytes are the same. */
export class GroupWriter implements JournalWrites {
  loopWrites = 0
  poolWrites = 0
  blockedUs = 0
  private readonly clock: Clock
  private readonly policy: LoopPolicy

  /** See {@link LoopPolicy} for `loopLimitUs`. */
  constructor(clock: Clock, loopLimitUs: number) {
    this.clock = clock
    this.policy = new LoopPolicy(loopLimitUs)
  }

  get onLoop(): boolean {
    return this.policy.isOnLoop(this.clock.monotonicUs())
  }

  /** The group is on disk when `done` is called without an error. */
  write(group: Group, { file, at, growth }: GroupPlace, done: Done<void>): void {
    const used = group.parts.reduce((sum, part) => sum + part.length, 0)
    const parts = [...group.parts, ZEROS.subarray(0, group.bytes - used + growth)]
    const beganUs = this.clock.monotonicUs()
    // A write that extends its file waits for the file system's own journal. Like a large one, it says little about the others.
    const ordinary = at + group.bytes <= file.size && group.bytes <= MAX_BLOCKING_BYTES
    if (ordinary && file.writeBlocking !== undefined && this.policy.mayBlock(beganUs))
      return file.writeBlocking(at, parts, (error, blockedUs) => {
        this.blockingEnded(error === null ? blockedUs : null)
        done(error)
      })
    file.writeAt(at, parts, (error) => {
      const nowUs = this.clock.monotonicUs()
      this.poolWrites++
      if (error === null && ordinary && file.writeBlocking !== undefined)
        this.policy.wroteOnPool(nowUs, nowUs - beganUs)
      done(error)
    })
  }

  /** `blockedUs` is null if the write has failed, or went to the thread pool after all. */
  private blockingEnded(blockedUs: number | null): void {
    const nowUs = this.clock.monotonicUs()
    if (blockedUs === null) {
      this.poolWrites++
      return this.policy.leave(nowUs)
    }
    this.loopWrites++
    this.blockedUs += blockedUs
    this.policy.wroteOnLoop(nowUs, blockedUs)
  }
}
