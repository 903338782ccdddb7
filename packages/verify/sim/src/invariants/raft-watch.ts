import type { RaftView } from '@millrace/raft'
import { RaftStoreMirror } from './raft-store-mirror.ts'

/** The state of a quorum member after its last event. */
export class RaftWatch {
  readonly node: number
  /** The store that was opened last. A member that has lost data creates a new one. */
  store = new RaftStoreMirror()
  view: RaftView | null = null
  key = ''
  term = -1
  commitIndex = 0
  lastIndex = 0
  /** The term in which it leads; -1 if it does not lead. */
  leads = -1

  constructor(node: number) {
    this.node = node
  }

  get name(): string {
    return `n${this.node}`
  }
}
