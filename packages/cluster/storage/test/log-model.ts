import assert from 'node:assert/strict'
import { baseOffset, leaderEpoch, nextOffset } from '@millrace/records'

/** One version of a log's content. Removing records starts a new version. */
interface State {
  readonly batches: readonly Uint8Array[]
  readonly logStart: number
}

/** The content of a log as a strict reader finds it. */
export interface Content {
  readonly batches: readonly Uint8Array[]
  readonly logStart: number
  readonly endOffset: number
}

/**
 * A model of a log. It tracks the current batches, which of them must survive a crash, and the log's earlier states. A
 * crash may restore an earlier state until the log next reports durability, but must never produce a mix of two states.
 */
export class LogModel {
  /** All batches since the log began, including deleted ones. */
  batches: Uint8Array[] = []
  logStart: number
  /** The first offset that the log ever had. */
  private first: number
  highWatermark: number
  /** Records below this offset are durable. */
  durableOffset: number
  /** Records below this offset survive the death of the process. */
  written: number
  private former: State[] = []

  constructor(startOffset: number) {
    this.first = startOffset
    this.logStart = startOffset
    this.highWatermark = startOffset
    this.durableOffset = startOffset
    this.written = startOffset
  }

  get endOffset(): number {
    const last = this.batches.at(-1)
    return last === undefined ? this.first : nextOffset(last, 0)
  }

  /** The batches that can be read. */
  get present(): Uint8Array[] {
    return this.batches.filter((batch) => nextOffset(batch, 0) > this.logStart)
  }

  append(batch: Uint8Array): void {
    this.batches.push(Uint8Array.from(batch))
  }

  /** Removes the batch that contains `offset`, and all later ones. */
  truncate(offset: number): void {
    this.remember()
    this.batches = this.batches.filter((batch) => nextOffset(batch, 0) <= offset)
    this.durableOffset = Math.min(this.durableOffset, this.endOffset)
    this.written = Math.min(this.written, this.endOffset)
    this.highWatermark = Math.min(this.highWatermark, this.endOffset)
  }

  /** Empties the log, which continues at `offset`. */
  restart(offset: number): void {
    this.remember()
    this.batches = []
    this.first = offset
    this.logStart = offset
    this.highWatermark = offset
    // Nothing is guaranteed until the restart is durable: a crash may restore the old log, which can end below
    // `offset`.
    this.durableOffset = 0
    this.written = offset
  }

  /** Records that everything below `end` is durable, including all truncations. */
  durable(end: number): void {
    this.former = []
    this.durableOffset = Math.max(this.durableOffset, end)
  }

  private remember(): void {
    this.former.push({ batches: this.batches, logStart: this.logStart })
  }

  /** Checks the content that survived a crash, and adopts it as the model's state. */
  recover(content: Content): void {
    const { batches, logStart, endOffset } = content
    assert.ok(
      endOffset >= this.durableOffset,
      `the log ends at ${endOffset}, but its records up to ${this.durableOffset} are durable`,
    )
    checkOrder(content)
    const states = [{ batches: this.batches, logStart: this.logStart }, ...this.former.toReversed()]
    // Allow the highest log start of any state, because a new log start can reach the disk before an earlier change
    // does.
    const latestStart = Math.max(...states.map((state) => state.logStart))
    assert.ok(logStart <= latestStart, `the log starts at ${logStart}, above ${latestStart}`)
    const found = states.some((state) => isPartOf(batches, state))
    assert.ok(
      found,
      `the log has records of several states, or lost some: ${JSON.stringify([describe(content), ...states.map(describe)])}`,
    )
    this.former = []
    this.batches = [...batches]
    this.first = batches[0] === undefined ? endOffset : baseOffset(batches[0], 0)
    this.logStart = logStart
    this.highWatermark = Math.min(this.highWatermark, endOffset)
    this.durableOffset = endOffset
    this.written = endOffset
  }
}

/** Asserts that the batches are contiguous from the log start to the end, and that their epochs never decrease. */
function checkOrder({ batches, logStart, endOffset }: Content): void {
  let next = batches[0] === undefined ? endOffset : baseOffset(batches[0], 0)
  let epoch = -1
  assert.ok(next <= logStart, `the first batch begins at ${next}, after the log start ${logStart}`)
  for (const batch of batches) {
    assert.equal(baseOffset(batch, 0), next)
    assert.ok(leaderEpoch(batch, 0) >= epoch, `epoch ${leaderEpoch(batch, 0)} after ${epoch} at offset ${next}`)
    next = nextOffset(batch, 0)
    epoch = leaderEpoch(batch, 0)
  }
  assert.equal(next, endOffset)
}

/** Whether the state has all of these batches. */
function isPartOf(batches: readonly Uint8Array[], state: State): boolean {
  const known = new Map(state.batches.map((batch) => [baseOffset(batch, 0), batch]))
  return batches.every((batch) => {
    const same = known.get(baseOffset(batch, 0))
    return same !== undefined && Buffer.compare(same, batch) === 0
  })
}

function describe({ batches, logStart }: State): string {
  const runs: string[] = []
  let [from, epoch, next] = [-1, -1, -1]
  const end = (): void => void (from >= 0 && runs.push(`${from}-${next} epoch ${epoch}`))
  for (const batch of batches) {
    if (leaderEpoch(batch, 0) !== epoch || baseOffset(batch, 0) !== next) {
      end()
      from = baseOffset(batch, 0)
      epoch = leaderEpoch(batch, 0)
    }
    next = nextOffset(batch, 0)
  }
  end()
  return `from ${logStart}: ${runs.join(', ')}`
}
