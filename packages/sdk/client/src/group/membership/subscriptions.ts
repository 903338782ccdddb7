import type { JoinGroupResponse } from '@millrace/protocol'
import type { ClientWorld } from '../../world.ts'
import type { AssignorMember } from './assignors.ts'
import { decodeSubscription, type Subscription } from './subscription-messages.ts'

/** The substitute for a subscription that cannot be decoded. */
const NOTHING: Subscription = { topics: [], owned: [], generation: -1 }

/**
 * Decodes the subscriptions of a classic group's members. A member with an invalid subscription is assigned no
 * partitions, so it cannot block the rebalance.
 */
export class Subscriptions {
  private readonly world: Pick<ClientWorld, 'warn'>
  private readonly group: string
  /**
   * The members whose subscriptions could not be decoded in the last generation. They do not cause a second warning.
   */
  private unreadable: ReadonlySet<string> = new Set()

  constructor(world: Pick<ClientWorld, 'warn'>, group: string) {
    this.world = world
    this.group = group
  }

  read(
    members: JoinGroupResponse['members'],
    maxVersion?: number,
  ): readonly (AssignorMember & { readonly metadata: Uint8Array })[] {
    const unreadable = new Set<string>()
    const read = members.map(({ memberId, groupInstanceId: instanceId, metadata }) => {
      try {
        return { memberId, instanceId, metadata, ...decodeSubscription(metadata, maxVersion) }
      } catch (error) {
        unreadable.add(memberId)
        if (!this.unreadable.has(memberId)) this.warn(memberId, error as Error)
        return { memberId, instanceId, metadata, ...NOTHING }
      }
    })
    this.unreadable = unreadable
    return read
  }

  private warn(memberId: string, { message }: Error): void {
    this.world.warn(
      'MILLRACE_UNREADABLE_SUBSCRIPTION',
      `group ${this.group}: the subscription of member ${memberId} cannot be decoded (${message}), so it gets no partitions. Check the application that runs this member.`,
    )
  }
}
