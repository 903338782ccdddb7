import type { Timer, World } from '@millrace/base'
import { type ClusterImage, leaderlessPartitions, LeaderlessReport } from '@millrace/metadata'

/** Elections complete within this time, unless no replica can be elected. */
const CHECK_INTERVAL_US = 5_000_000

/** Logs which partitions have no leader and why, and when they have one again. */
export class LeaderlessWatch {
  private readonly world: World
  private readonly image: ClusterImage
  private readonly report = new LeaderlessReport()
  private timer: Timer | null = null

  constructor(world: World, image: ClusterImage) {
    this.world = world
    this.image = image
  }

  start(): void {
    this.timer = this.world.timers.after(CHECK_INTERVAL_US, () => {
      const { image, report, world } = this
      for (const { level, event, ...fields } of report.check(image, leaderlessPartitions(image)))
        world.log[level](fields, event)
      this.start()
    })
  }

  end(): void {
    this.timer?.cancel()
  }
}
