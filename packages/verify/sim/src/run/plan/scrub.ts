/** What follows the damage. Consecutive seeds cycle through these. */
export const SCRUB_EVENTS = [
  'nothing',
  'read',
  'verify',
  'power-cut',
  'restart',
  'fewer-replicas',
  'delete-records',
] as const

export interface ScrubPlan {
  readonly event: (typeof SCRUB_EVENTS)[number]
  readonly isCompacted: boolean
  /** How often a segment is picked. A pick is skipped if it would leave a segment without an intact copy. */
  readonly damages: number
}
