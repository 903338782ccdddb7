import { createRaft, type RaftInput, type RaftMachine, type RaftMessage, type RaftOutput } from '@millrace/raft'
import { mutantBase } from '../mutant.ts'

type Create = typeof createRaft

const Mutant = mutantBase<RaftMachine>()

/** Plants a bug by rewriting incoming messages. If `change` returns null, the message is dropped. */
function mutateInput(change: (message: RaftMessage, inner: RaftMachine) => RaftMessage | null): Create {
  return (config, start) =>
    new (class extends Mutant {
      override step(input: RaftInput): void {
        if (input.kind !== 'message') return this.inner.step(input)
        const message = change(input.message, this.inner)
        if (message !== null) this.inner.step({ ...input, message })
      }
    })(createRaft(config, start))
}

function mutateOutput(change: (output: RaftOutput, inner: RaftMachine) => RaftOutput): Create {
  return (config, start) =>
    new (class extends Mutant {
      override ready(): RaftOutput {
        return change(this.inner.ready(), this.inner)
      }
    })(createRaft(config, start))
}

/**
 * Some planted bugs show only under a rare combination of faults. For each of them, this sets how likely each kind of
 * fault is.
 */
export const FAULT_WEIGHTS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'a vote is lost in a crash': { brokenElection: 60 },
}

/** Planted bugs, each of which violates a rule of Raft. The simulation must find all of them. */
export const PLANTED: Readonly<Record<string, Create>> = {
  'messages are sent before the write that they confirm is durable': mutateOutput((output) => ({
    ...output,
    send: output.send.map((send) => ({ ...send, after: 0 })),
  })),

  'a vote is lost in a crash': (config, start) =>
    createRaft(config, {
      ...start,
      hardState: start.hardState === null ? null : { ...start.hardState, votedFor: null },
    }),

  'a candidate with an incomplete log can win an election': mutateInput((message) =>
    message.kind === 'vote' || message.kind === 'preVote' ? { ...message, lastTerm: Number.MAX_SAFE_INTEGER } : message,
  ),

  'an acknowledgement counts for all entries of the leader': mutateInput((message, inner) =>
    message.kind === 'appendReply' && message.success ? { ...message, index: inner.view.lastIndex } : message,
  ),

  'a follower commits its whole log': mutateInput((message, inner) =>
    message.kind === 'append'
      ? { ...message, commitIndex: Math.max(message.commitIndex, inner.view.lastIndex) }
      : message,
  ),

  'a follower appends entries without comparing the previous entry': mutateInput((message, inner) =>
    message.kind === 'append'
      ? { ...message, prevTerm: inner.view.termAt(message.prevIndex) ?? message.prevTerm }
      : message,
  ),

  'a follower acknowledges entries that were not compared with the leader': mutateOutput((output, inner) => ({
    ...output,
    send: output.send.map((send) =>
      send.message.kind === 'appendReply' && send.message.success
        ? { ...send, message: { ...send.message, index: Math.max(send.message.index, inner.view.durableIndex) } }
        : send,
    ),
  })),

  'a write counts as durable before it is complete': mutateOutput((output, inner) => {
    if (output.write !== null) inner.step({ kind: 'persisted', token: output.write.token })
    return output
  }),

  'a leader ignores rejected appends': mutateInput((message) =>
    message.kind === 'appendReply' && !message.success ? null : message,
  ),

  'every vote request is granted': mutateOutput((output) => ({
    ...output,
    send: output.send.map((send) =>
      send.message.kind === 'voteReply' ? { ...send, message: { ...send.message, granted: true } } : send,
    ),
  })),
}
