import type { PartitionMachine } from '@millrace/replication'

/** A follower's session with this leader. */
export interface FollowerSession {
  readonly session: number
  readonly brokerId: number
  /** The log has more to send. */
  wake(): void
  close(): void
}

interface Leader {
  readonly machine: PartitionMachine
  readonly sessions: readonly FollowerSession[]
}

/** Closes the sessions of followers that the machine no longer counts. */
export function closeStaleSessions({ machine, sessions }: Leader): void {
  if (sessions.length === 0) return
  const followers = machine.role === 'leader' ? machine.followers : []
  for (const session of sessions.slice())
    if (!followers.some((follower) => follower.session === session.session && follower.brokerId === session.brokerId))
      session.close()
}
