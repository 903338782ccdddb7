import { RESTARTS } from '../../src/features/manual/disk-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'
import { TRANSACTIONS } from '../../src/features/manual/transaction-procedures.ts'

testProcedures([...RESTARTS, ...TRANSACTIONS])
