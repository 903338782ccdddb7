import { BROKERS } from '../../src/features/manual/broker-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'

testProcedures(BROKERS)
