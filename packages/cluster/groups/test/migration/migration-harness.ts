import type { DescribeConsumerGroupResponse } from '../shapes.ts'
import { ShardHarness } from '../shard-harness.ts'

/** A shard whose groups have members of both protocols. */
export class MigrationHarness extends ShardHarness {
  describe(): DescribeConsumerGroupResponse {
    return this.ask<DescribeConsumerGroupResponse>((reply) => ({ kind: 'describeConsumerGroup', groupId: 'g', reply }))
      .response
  }

  get type(): string {
    return this.shard.group('g')?.type ?? 'none'
  }
}
