/** A log directory that can be the source or target of a move. */
export interface PlannedDisk<R> {
  readonly capacityBytes: number
  /** The total size of the replicas in the directory. */
  readonly usedBytes: number
  /** The bytes that can be added before the directory is full. */
  readonly spareBytes: number
  readonly movable: readonly R[]
}

/** Two disks count as balanced if their utilizations differ by at most this fraction of the higher utilization. */
const TOLERANCE = 0.2
/**
 * A move must close at least this fraction of the utilization gap between two disks. A smaller move is not worth the
 * leader epoch bump that every move causes.
 */
const MIN_EFFECT = 0.0001

/**
 * Plans moves that even out the utilization of a broker's disks, starting with the largest replicas.
 *
 * A move never leaves the target disk more utilized than the source. Every move therefore reduces the imbalance (the
 * sum of squared utilizations), so repeated planning cannot move replicas in circles. A replica can move back only if
 * log sizes change enough to open a new gap that exceeds both `TOLERANCE` and `minGapBytes`.
 */
export function planDiskMoves<R extends { readonly sizeBytes: number }, D>(
  disks: readonly (D & PlannedDisk<R>)[],
  { maxMoves, minGapBytes }: { readonly maxMoves: number; readonly minGapBytes: number },
): { readonly replica: R; readonly to: D }[] {
  const loads = disks.map((disk) => ({
    disk,
    usedBytes: disk.usedBytes,
    spareBytes: disk.spareBytes,
    movable: new Set(disk.movable),
  }))
  type Load = (typeof loads)[number]
  const utilization = ({ usedBytes, disk }: Load): number => usedBytes / disk.capacityBytes
  const choose = (from: Load, to: Load): R | null => {
    const gap = utilization(from) - utilization(to)
    const balancingBytes = gap / (1 / from.disk.capacityBytes + 1 / to.disk.capacityBytes)
    if (gap <= utilization(from) * TOLERANCE || 2 * balancingBytes < minGapBytes) return null
    const maxBytes = Math.min(Math.round(balancingBytes), to.spareBytes / 2)
    let best: R | null = null
    for (const replica of from.movable)
      if (replica.sizeBytes <= maxBytes && replica.sizeBytes > (best?.sizeBytes ?? balancingBytes * MIN_EFFECT))
        best = replica
    return best
  }
  const next = (): { replica: R; from: Load; to: Load } | null => {
    loads.sort((a, b) => utilization(a) - utilization(b))
    for (const from of loads.toReversed())
      for (const to of loads) {
        const replica = choose(from, to)
        if (replica !== null) return { replica, from, to }
      }
    return null
  }
  const moves: { replica: R; to: D }[] = []
  for (let move = next(); move !== null && moves.length < maxMoves; move = next()) {
    const { replica, from, to } = move
    from.movable.delete(replica)
    from.usedBytes -= replica.sizeBytes
    to.usedBytes += replica.sizeBytes
    to.spareBytes -= replica.sizeBytes
    moves.push({ replica, to: to.disk })
  }
  return moves
}
