import type { AlterPartition, MissingRecords, PartitionMessage, PartitionOutput } from './types.ts'

/**
 * A shared empty list. It is not frozen, because every step's messages are iterated and V8 does not optimize loops over
 * frozen arrays.
 */
const NO_MESSAGES: readonly PartitionMessage[] = []

/** The output object of a state machine, reused by every step so that a step without output allocates nothing. */
export class Output implements PartitionOutput {
  truncateTo: number | null = null
  restartAt: number | null = null
  losesRecords = false
  beginEpoch: number | null = null
  adoptPurge: number | null = null
  highWatermark = 0
  logStart = 0
  send: readonly PartitionMessage[] = NO_MESSAGES
  alter: AlterPartition | null = null
  failWaitersOfEpoch: number | null = null
  quarantine: string | null = null
  missingAtLeader: MissingRecords | null = null
  private outgoing: PartitionMessage[] | null = null

  clear(): void {
    this.truncateTo = null
    this.restartAt = null
    this.losesRecords = false
    this.beginEpoch = null
    this.adoptPurge = null
    this.send = NO_MESSAGES
    this.outgoing = null
    this.alter = null
    this.failWaitersOfEpoch = null
    this.quarantine = null
    this.missingAtLeader = null
  }

  message(message: PartitionMessage): void {
    if (this.outgoing !== null) {
      this.outgoing.push(message)
      return
    }
    this.outgoing = [message]
    this.send = this.outgoing
  }
}
