import { BROKERS } from '../../src/manual/broker-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'

testProcedures(BROKERS)
