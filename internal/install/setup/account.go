package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

// secretWait is how long kube-controller-manager may take to put a token into a Secret.
var secretWait = 20 * time.Second

// replacesAnnotation holds the UID of the deleted service account that this one replaces, so that an
// interrupted renewal can be run again.
const replacesAnnotation = "kuberelay/replaces"

// object has the fields that are read from a ServiceAccount, a TokenRequest and a Secret.
type object struct {
	Metadata struct {
		Name        string
		UID         string
		Labels      map[string]string
		Annotations map[string]string
	}
	Status struct {
		Token               string
		ExpirationTimestamp time.Time
	}
	Data struct{ Token []byte }
}

// isManaged reports whether the object has the labels with which kuberelay creates it.
func (o *object) isManaged() bool {
	for key, value := range rbac.ManagedBy {
		if o.Metadata.Labels[key] != value {
			return false
		}
	}
	return true
}

func (c *cluster) accounts() string { return "/api/v1/namespaces/" + c.Namespace + "/serviceaccounts" }

func (c *cluster) account() string { return c.accounts() + "/" + c.ServiceAccount }

func (c *cluster) secrets() string { return "/api/v1/namespaces/" + c.Namespace + "/secrets" }

// request sends a request about the service account. verb describes the request in the error message.
func (c *cluster) request(ctx context.Context, verb, method, path string, body any) (o object, code int, err error) {
	code, responseBody, err := c.call(ctx, method, path, body)
	if err != nil {
		return o, code, err
	}
	if code < http.StatusMultipleChoices {
		err = json.Unmarshal(responseBody, &o)
		return o, code, err
	}
	var status struct{ Message string }
	_ = json.Unmarshal(responseBody, &status) // without a message, the code says enough
	return o, code, fmt.Errorf("cannot %s the service account %s/%s: %d %.300q",
		verb, c.Namespace, c.ServiceAccount, code, status.Message)
}

// withPermissionAdvice adds to a 403 which permissions are needed to renew the service account's token.
func (c *cluster) withPermissionAdvice(err error) error {
	return fmt.Errorf("%w\nThe user of %s lacks permissions at %s. With --kubeconfig and --context, choose a user "+
		"who may get and create serviceaccounts, and create serviceaccounts/token in the namespace %s",
		err, c.source, c.server.Server, c.Namespace)
}

func (c *cluster) hasAccount(ctx context.Context) (bool, error) {
	code, _, err := c.call(ctx, http.MethodGet, c.account(), nil)
	return err == nil && code == http.StatusOK, err
}

// chooseAccount adds a number to the service account's name while that name is taken.
func (c *cluster) chooseAccount(ctx context.Context) error {
	const most = 100
	name := c.ServiceAccount
	for n := 2; n <= most; n++ {
		if exists, err := c.hasAccount(ctx); !exists {
			return err
		}
		c.ServiceAccount = name + "-" + strconv.Itoa(n)
	}
	return fmt.Errorf("the service account %s/%s exists: name a new one with --service-account", c.Namespace, name)
}

// token returns a token of the service account, and creates the account unless it exists.
func (c *cluster) token(ctx context.Context) (token string, expires time.Time, err error) {
	metadata := map[string]any{"name": c.ServiceAccount, "labels": rbac.ManagedBy}
	if c.replaces != "" {
		metadata["annotations"] = map[string]string{replacesAnnotation: c.replaces}
	}
	o, code, err := c.request(ctx, "create", http.MethodPost, c.accounts(), map[string]any{"metadata": metadata})
	c.created = code == http.StatusCreated
	if code == http.StatusConflict {
		o, code, err = c.request(ctx, "get", http.MethodGet, c.account(), nil)
		if err == nil && !o.isManaged() {
			err = fmt.Errorf("the service account %s/%s exists, is not kuberelay's, and may have other permissions: name a new one with --service-account",
				c.Namespace, c.ServiceAccount)
		}
	}
	if err == nil {
		o, code, err = c.request(ctx, "request a token of", http.MethodPost, c.account()+"/token",
			map[string]any{"spec": map[string]any{"expirationSeconds": Lifetime / time.Second}})
	}
	switch {
	case code == http.StatusForbidden && c.renewing:
		err = c.withPermissionAdvice(err)
	case code == http.StatusForbidden:
		err = fmt.Errorf("%w\nUse the kubeconfig of somebody who may create serviceaccounts and serviceaccounts/token in the namespace %s, or choose another namespace with --service-account",
			err, c.Namespace)
	case err == nil && o.Status.Token == "":
		err = errors.New("the TokenRequest response contains no token")
	}
	c.signingKey = claimsOf(o.Status.Token).header.KeyID
	return o.Status.Token, o.Status.ExpirationTimestamp, err
}

// secretToken creates a token Secret for the service account, and returns its token, which is valid as
// long as the Secret exists. On an error, it deletes the Secret, or reports that it could not.
func (c *cluster) secretToken(ctx context.Context) (string, error) {
	o, _, err := c.request(ctx, "create a Secret for", http.MethodPost, c.secrets(), map[string]any{
		"type": "kubernetes.io/service-account-token",
		"metadata": map[string]any{
			"generateName": c.ServiceAccount + "-token-", "labels": rbac.ManagedBy,
			"annotations": map[string]string{"kubernetes.io/service-account.name": c.ServiceAccount},
		},
	})
	c.secret = o.Metadata.Name
	tick := time.NewTicker(secretWait / 100)
	defer tick.Stop()
	for deadline := time.Now().Add(secretWait); err == nil && len(o.Data.Token) == 0; {
		if now := <-tick.C; now.After(deadline) {
			err = fmt.Errorf("kube-controller-manager has put no token into the service account's Secret within %v", secretWait)
			break
		}
		o, _, err = c.request(ctx, "read the Secret of", http.MethodGet, c.secrets()+"/"+url.PathEscape(c.secret), nil)
	}
	if err != nil {
		return "", errors.Join(err, c.deleteSecret(context.WithoutCancel(ctx)))
	}
	return string(o.Data.Token), nil
}

func (c *cluster) deleteSecret(ctx context.Context) error {
	name := c.secret
	if name == "" {
		return nil
	}
	c.secret = ""
	code, _, err := c.call(ctx, http.MethodDelete, c.secrets()+"/"+url.PathEscape(name), nil)
	if err != nil || code >= http.StatusMultipleChoices {
		return fmt.Errorf("the new Secret is left: kubectl delete secret %s --namespace=%s", name, c.Namespace)
	}
	return nil
}

// undo deletes the Secret and the service account, if they are new.
func (c *cluster) undo(ctx context.Context) error {
	left := c.deleteSecret(ctx)
	if !c.created {
		return left
	}
	if code, _, err := c.call(ctx, http.MethodDelete, c.account(), nil); err != nil || code >= http.StatusMultipleChoices {
		return errors.Join(left, fmt.Errorf("the new service account is left, without permissions: kubectl delete serviceaccount %s --namespace=%s",
			c.ServiceAccount, c.Namespace))
	}
	return left
}
