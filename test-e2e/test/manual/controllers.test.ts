import { CONTROLLERS } from '../../src/features/manual/controller-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'

testProcedures(CONTROLLERS)
