export { checkHistory } from './check-history.ts'
export { checkLives, type TopicLife } from './check-lives.ts'
export { checkLedger, checkTransactions } from './check-transactions.ts'
export { describeOperation, describeDetails } from './findings.ts'
export { COPIES_TOPIC, Ledger, TRANSFERS_TOPIC } from './ledger.ts'
export type {
  CommittedRead,
  CommittedValue,
  FinalLog,
  LedgerTransaction,
  TransactionalWrite,
  TransactionOutcome,
} from './ledger.ts'
export { nameOf } from './operation.ts'
export type { Operation, OperationKind, Place, ProducerNumbers } from './operation.ts'
export { Violation } from './violation.ts'
