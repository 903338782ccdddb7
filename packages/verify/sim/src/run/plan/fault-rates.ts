import type { Draw } from '@millrace/base'
import type { DiskFaults, NetworkFaults } from '@millrace/sim-world'

/** Draws the latency and fault rates of a run's network. */
export function drawNetwork(draw: Draw): NetworkFaults {
  return {
    delayMinUs: draw.pick([50, 200, 1_000, 10_000]),
    delayMeanUs: draw.pick([200, 1_000, 5_000, 30_000]),
    breakPer10k: draw.rate(60, 50),
    retransmitPer10k: draw.rate(50, 1_000),
    retransmitMeanUs: draw.pick([10_000, 200_000, 200_000, 1_000_000]),
    deliverAfterBreakPercent: draw.between(0, 100),
  }
}

/** Draws the latency and fault rates of a run's disks. */
export function drawDisk(draw: Draw): DiskFaults {
  return {
    delayMinUs: draw.pick([20, 100, 1_000]),
    delayMeanUs: draw.pick([100, 1_000, 8_000]),
    slowPer100k: draw.rate(60, 300),
    readErrorPer100k: draw.rate(75, 30),
    writeErrorPer100k: draw.rate(75, 30),
    syncErrorPer100k: draw.rate(75, 30),
    fullPer100k: draw.rate(75, 30),
    survivesPercent: draw.between(0, 100),
    garbagePercent: draw.pick([0, 10, 50]),
  }
}
