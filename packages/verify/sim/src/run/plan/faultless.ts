import type { DiskFaults, NetworkFaults } from '@millrace/sim-world'

/** A network with latency but no faults. */
export const FAULTLESS_NETWORK: NetworkFaults = {
  delayMinUs: 200,
  delayMeanUs: 500,
  breakPer10k: 0,
  retransmitPer10k: 0,
  retransmitMeanUs: 0,
  deliverAfterBreakPercent: 0,
}

/** A disk without faults. A power cut still loses unsynced data. */
export const FAULTLESS_DISK: DiskFaults = {
  delayMinUs: 50,
  delayMeanUs: 300,
  slowPer100k: 0,
  readErrorPer100k: 0,
  writeErrorPer100k: 0,
  syncErrorPer100k: 0,
  fullPer100k: 0,
  survivesPercent: 50,
  garbagePercent: 10,
}
