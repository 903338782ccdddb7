import { RESTARTS } from '../../src/manual/disk-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'
import { TRANSACTIONS } from '../../src/manual/transaction-procedures.ts'

testProcedures([...RESTARTS, ...TRANSACTIONS])
