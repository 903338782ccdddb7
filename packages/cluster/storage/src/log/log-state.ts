import type { Uuid } from '@millrace/base'
import type { Segment } from '../segment/segment.ts'
import type { EpochHistory } from './epoch-history.ts'
import type { QuarantineMark } from './quarantine.ts'
import type { StoredMarks } from './compacted-log.ts'

/** The initial state of a log, from its creation or its recovery. */
export interface LogState {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly dir: string
  /** At least one, by base offset. */
  readonly segments: Segment[]
  readonly epochs: EpochHistory
  readonly logStart: number
  readonly endOffset: number
  readonly durableEnd: number
  readonly highWatermark: number
  readonly cleanedEnd?: number
  readonly marks?: StoredMarks
  readonly quarantined: string | null
  readonly quarantineMark?: QuarantineMark | null
  readonly repaired?: boolean
}
