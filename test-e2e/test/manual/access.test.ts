import { ACCESS } from '../../src/manual/security-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'

testProcedures(ACCESS)
