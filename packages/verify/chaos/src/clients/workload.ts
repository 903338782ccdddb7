import {
  checkHistory,
  checkLedger,
  COPIES_TOPIC,
  isAcknowledged,
  logName,
  TRANSFERS_TOPIC,
} from '@millrace/history-checker'
import type { Judgement } from '../types.ts'
import type { ClientContext } from './client-context.ts'
import { CommitLog } from './commit-log.ts'
import { watchCommitted } from './committed-offsets.ts'
import { copy } from './copier.ts'
import type { FinalRead } from './final-read.ts'
import { join } from './member.ts'
import { followLedger, followWrites } from './reader.ts'
import { type Profile, RecordedWorkload, type Work } from './recorded-workload.ts'
import { allPartitions, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'
import { transfer } from './transfers.ts'
import { decodeValue } from './values.ts'
import { write } from './writer.ts'

const GROUPS = ['readers', 'classic'] as const
const PROFILE: Profile = {
  topics: [WRITES_TOPIC, QUICK_TOPIC, TRANSFERS_TOPIC, COPIES_TOPIC],
  groups: GROUPS,
  committedOnly: false,
  decode: decodeValue,
  isPaced: true,
  work: [
    ...allPartitions(WRITES_TOPIC).map((log): Work => [
      `No write to ${logName(log)} was acknowledged`,
      (send) => isAcknowledged(send) && send.partition === log.partition,
    ]),
    ['No transaction was committed', ({ kind }) => kind === 'transaction'],
    ...GROUPS.map((name): Work => [
      `No offset of group ${name} was committed`,
      ({ kind, group }) => kind === 'commit' && group === name,
    ]),
  ],
}

/** Producers, consumers, group members and transactions, which record every response. */
export class ClientWorkload extends RecordedWorkload {
  readonly failed = this.recorder.denied
  protected readonly profile = PROFILE
  private readonly commits = new CommitLog()
  private clients: readonly Promise<void>[] = []

  protected startClients(): void {
    const { commits } = this
    const member = (group: (typeof GROUPS)[number]) => (context: ClientContext) =>
      join(context, { group, protocol: group === 'classic' ? 'classic' : 'auto', commits })
    this.clients = [
      this.run('w1', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all' })),
      this.run('w2', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all' })),
      this.run('w3', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all', isLarge: true })),
      this.run('q1', (context) => write(context, { topic: QUICK_TOPIC, acks: 1 })),
      this.run('r1', followWrites),
      this.run('r2', followWrites),
      ...['m1', 'm2', 'm3'].map((name) => this.run(name, member('readers'))),
      ...['m4', 'm5'].map((name) => this.run(name, member('classic'))),
      ...GROUPS.map((group) => this.run(`${group}-offsets`, (context) => watchCommitted(context, group))),
      ...['t1', 't2'].map((name) => this.run(name, transfer)),
      ...['c1', 'c2'].map((name) => this.run(name, copy)),
      this.run('l1', followLedger),
    ]
  }

  protected async stopClients(): Promise<void> {
    this.stopping.abort()
    await Promise.all(this.clients)
    this.commits[Symbol.dispose]()
  }

  protected judge({ unread }: FinalRead): Judgement {
    const { history, ledger } = this.recorder
    return {
      violations: [...checkHistory(history, unread), ...(ledger.finalLogs.length > 0 ? checkLedger(ledger) : [])],
    }
  }

  private run(name: string, client: (context: ClientContext) => Promise<void>): Promise<void> {
    return client(this.context(name, this.stopping.signal))
  }
}
