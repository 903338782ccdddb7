import type { RaftView } from '@millrace/raft'
import { RaftStoreMirror } from './raft-store-mirror.ts'

/** The state of a quorum member after its last event. */
export class RaftWatch {
  readonly node: number
  /** The most recently opened store. A member creates a new store after losing data. */
  store = new RaftStoreMirror()
  view: RaftView | null = null
  key = ''
  term = -1
  commitIndex = 0
  lastIndex = 0
  /** The term in which the member leads, or -1 if it is not the leader. */
  leads = -1

  constructor(node: number) {
    this.node = node
  }

  get name(): string {
    return `n${this.node}`
  }
}
