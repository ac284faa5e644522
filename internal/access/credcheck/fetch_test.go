package credcheck

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
)

func TestStartFetchDoesNotWaitForTheFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result := make(chan error)
		token := &auth.ServiceAccountToken{Credential: "broker", Cluster: "prod", Namespace: "ci", ServiceAccount: "ci"}
		credential, err := auth.OpenCredential(auth.CredentialOptions{
			Config: auth.CredentialConfig{Name: "ci", ServiceAccountToken: token},
			Post: func(context.Context, string, string, string, []byte) (source.Answer, error) {
				return source.Answer{}, <-result
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer credential.Close()
		watched := new(Monitor).Watch(Use{"ci", "prod"}, credential)

		watched.StartFetch(false)
		synctest.Wait()
		if err := watched.Err(); err != nil {
			t.Errorf("during the fetch: %v", err)
		}
		result <- errors.New("the cluster is down")
		synctest.Wait()
		if watched.Err() == nil {
			t.Error("the credential is available after the failed fetch")
		}
	})
}
