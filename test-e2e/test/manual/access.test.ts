import { ACCESS } from '../../src/features/manual/security-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'

testProcedures(ACCESS)
