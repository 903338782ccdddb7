import { CERTIFICATES_AND_USERS } from '../../src/features/manual/security-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'

testProcedures(CERTIFICATES_AND_USERS)
