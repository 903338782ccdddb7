import { overrideLimits } from '@millrace/base'
import type { LogConfig } from '../src/index.ts'
import { Scenario } from './scenario.ts'

/**
 * Sets limits under which a scenario's appends (up to four batches of about 500 bytes) are a mix of large and small.
 */
export function largeAppendsFor(seed: number): Disposable {
  return overrideLimits({
    largeAppendBytes: [1, 700, 1200, 1200, 2000][seed % 5]!,
    largeAppendCheckpointBytes: seed % 7 === 0 ? 4096 : 1 << 28,
    ioWindowBytes: seed % 3 === 0 ? 1 << 20 : 4096,
    followerCachedBytes: 512,
    journalGroupEntries: seed % 4 === 0 ? 2 : 1024,
  })
}

/** A scenario in fsync mode in which many appends bypass the journal, and syncs and journal writes sometimes hang. */
export class LargeAppendsScenario extends Scenario {
  protected override drawMode(): 'fsync' {
    return 'fsync'
  }

  /**
   * Favors larger segments, so that the log rolls less often. After each roll, appends cannot bypass the journal for a
   * while.
   */
  protected override drawConfig(): LogConfig {
    const config = super.drawConfig()
    return this.random.chance(60) ? { ...config, segmentBytes: 12_000 } : config
  }

  protected override choose(): readonly [string, (this: Scenario) => void] {
    const dice = this.random.below(100)
    if (dice < 25) return ['append and pause', () => this.appendAndPause()]
    if (dice < 33) return ['let the journal drop its entries', () => this.checkpointAndWait()]
    if (dice < 36) return ['calls hang', () => this.hang()]
    if (dice < 40) return ['change the log during the sync of an append', () => this.interrupt()]
    if (dice < 42) return ['crash', () => this.crash()]
    if (dice < 44) return ['copy older epochs from the leader', () => this.copyAgain()]
    return dice < 50 ? ['end of the shortage', () => this.heal()] : super.choose()
  }

  private appendAndPause(): void {
    this.append()
    this.opened.world.run(this.random.below(1500))
  }

  /**
   * Runs a checkpoint, which clears earlier truncations from the journal. Until then, large appends cannot bypass the
   * journal.
   */
  private checkpointAndWait(): void {
    this.checkpointJournal()
    this.opened.world.run(30_000)
  }

  private interrupt(): void {
    for (let left = this.random.below(3); left >= 0; left--) this.appendAndPause()
    this.append()
    if (this.random.chance(50)) this.opened.world.run(this.random.below(400))
    const changes = [this.truncate, this.advanceLogStart, this.advanceLogStart, this.restart, this.checkpointJournal]
    changes[this.random.below(changes.length)]!.call(this)
    this.opened.world.run(this.random.below(60) ** 2)
    if (this.random.chance(60)) this.crash()
  }

  /**
   * Empties the log and refills it in a leader epoch that it already had, like a follower that copies the log again.
   * Recovery then cannot use the epoch to tell the new batches from the removed ones.
   */
  private copyAgain(): void {
    this.copiedEpoch = this.epoch--
    this.restart()
    for (let left = this.random.below(10); left >= 0; left--) this.appendAndPause()
    if (this.random.chance(60)) this.crash()
  }

  private hang(): void {
    const calls = [/^sync .*\.log$/, /^write .*journal/, /^syncDir .*topic-0$/][this.random.below(3)]!
    this.lacking = true
    this.opened.world.disk.hangs = (operation, path) => calls.test(`${operation} ${path}`)
  }
}
