import { Heap } from '@millrace/base'
import type { Queued, SimEvent } from './incarnation.ts'

/** A binary heap with the next event first. */
export class EventQueue<Event extends Queued = SimEvent> extends Heap<Event> {
  constructor() {
    super(compareEvents)
  }
}

function compareEvents(one: Queued, other: Queued): number {
  if (one.atUs !== other.atUs) return one.atUs < other.atUs ? -1 : 1
  if (one.tie !== other.tie) return one.tie < other.tie ? -1 : 1
  return one.order - other.order
}
